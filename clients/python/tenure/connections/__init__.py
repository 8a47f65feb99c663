"""Gets a call to a member and its response back, through retries and failovers.

channel   what all parts of a session share
call      retries and timeouts of one call; `hedge` says when it also tries another member
failover  keeps one link open; `race` tries the endpoints
urgency   what a slow reconnect would cost; `rest` spares members that are full
link      one `websocket` to a member; `silence` notices that it has stopped answering
dial      connects to a host; `visit` gives each of its addresses a turn
cluster   binds a session to one cluster (pure)
"""
