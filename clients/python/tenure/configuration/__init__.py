"""Reads and checks what the program gives the client: arguments, variables and files.

settings     the arguments of `connect`; `namespace` and `holder` choose those defaults
arguments    checks the arguments of calls; `spelling` normalizes names
naming       makes a lease's name from any text
access       the file in TENURE_ACCESS_FILE; `endpoints` follows its addresses
tls          certificates and bearer tokens; `tickets` resumes TLS sessions
files        reads their files; `bearer` checks the form of a token
credentials  follows the changes of those files
variables    refuses mistaken variables, and those that contradict the access file
mistakes     logs each warning once
kit          redirects sessions to the servers of `tenure.testing`
"""
