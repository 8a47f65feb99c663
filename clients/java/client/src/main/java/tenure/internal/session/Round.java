package tenure.internal.session;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import tenure.internal.config.Access;
import tenure.internal.config.Endpoint;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Loop;

/**
 * Tries each address of each endpoint, until one sends a welcome.
 *
 * <p>The next address starts in parallel only while all earlier ones are silent. A cold JVM
 * computes for seconds in a handshake, and would otherwise race itself.
 *
 * <p>A load balancer may send one connection to a dead member and the next to a healthy one. So an
 * urgent round repeats its addresses while a dial is silent. It fails once all dials have failed.
 */
final class Round {
  private static final long NEXT_ADDRESS_MS = 300;
  private static final long NEXT_ENDPOINT_MS = 500;
  private static final long DIAL_MS_MAX = 30_000;

  /** A repeat starts only while fewer dials than this are open. */
  private static final int DIALS_MAX = 4;

  /** The round must end at some time, so that the next one reads names and files again. */
  private static final int REPEATS_MAX = 20;

  /** After this time, a lookup gives way to the name's previous addresses. */
  private static final long LOOKUP_MS = 250;

  private record Target(Endpoint endpoint, InetSocketAddress address) {}

  final Access access;
  private final Links links;
  private final Loop loop;
  private final long silenceMax;
  private final Loop.Timer ticker;
  private final Deque<Endpoint> endpoints;
  private final Deque<Target> targets = new ArrayDeque<>();

  /** The targets that have been dialled, in the order of their repeats. */
  private final Deque<Target> tried = new ArrayDeque<>();

  private final List<Link> dials = new ArrayList<>();
  private final Map<Endpoint, IOException> failures = new LinkedHashMap<>();
  private int lookups;
  private int repeats;

  /** The time since the last lookup or dial began, counted in ticks. */
  private long sinceStart;

  private boolean isOver;

  Round(Links links, Loop loop, Access access, List<Endpoint> order, long silenceMax) {
    this.links = links;
    this.loop = loop;
    this.access = access;
    this.silenceMax = silenceMax;
    endpoints = new ArrayDeque<>(order);
    ticker = loop.timer();
  }

  void start() {
    ticker.after(Link.TICK_MS, this::tick);
    advance();
  }

  /** Closes the dials, except for one that has become the current link. */
  void end() {
    isOver = true;
    ticker.cancel();
    for (Link dial : List.copyOf(dials)) {
      if (!dial.isUsable()) {
        dial.close("another connection was faster");
      }
    }
  }

  void onClosed(Link link, IOException cause) {
    if (!isOver && dials.remove(link)) {
      fail(link.endpoint, cause);
    }
  }

  private void tick() {
    ticker.after(Link.TICK_MS, this::tick);
    links.endNeedlessRound();
    sinceStart += Link.TICK_MS;
    long shortest = Long.MAX_VALUE;
    for (Link dial : List.copyOf(dials)) {
      long quiet = dial.tick();
      shortest = Math.min(shortest, quiet);
      if (quiet >= silenceMax || Clock.now() - dial.createdAt >= DIAL_MS_MAX) {
        dial.close("it did not respond in time");
      }
    }
    long headStart = targets.isEmpty() ? NEXT_ENDPOINT_MS : NEXT_ADDRESS_MS;
    if (Math.min(shortest, sinceStart) >= headStart) {
      if (mayRepeat()) {
        repeats++;
        targets.add(tried.remove());
      }
      advance();
    }
  }

  private boolean mayRepeat() {
    boolean hasTriedAll = targets.isEmpty() && endpoints.isEmpty();
    boolean hasRoom = !dials.isEmpty() && dials.size() < DIALS_MAX && repeats < REPEATS_MAX;
    return hasTriedAll && hasRoom && links.isUrgent();
  }

  private void advance() {
    if (isOver) {
      return;
    }
    if (!targets.isEmpty()) {
      dial(targets.remove());
    } else if (!endpoints.isEmpty()) {
      Endpoint endpoint = endpoints.remove();
      long timeout = links.resolver.known(endpoint) ? LOOKUP_MS : silenceMax;
      sinceStart = 0;
      lookups++;
      loop.await(done -> links.resolver.refresh(endpoint, done), timeout, () -> onLookup(endpoint));
    } else if (dials.isEmpty() && lookups == 0) {
      end();
      links.onRoundFailed(this, failures);
    }
  }

  private void onLookup(Endpoint endpoint) {
    lookups--;
    try {
      for (InetSocketAddress address : links.resolver.addresses(endpoint)) {
        if (!links.isGoing(endpoint, address)) {
          targets.add(new Target(endpoint, address));
        }
      }
      advance();
    } catch (IOException e) {
      fail(endpoint, e);
    }
  }

  private void dial(Target target) {
    sinceStart = 0;
    tried.add(target);
    try {
      Link link = new Link(links, loop, target.endpoint(), target.address(), access);
      dials.add(link);
      links.onDial(link);
    } catch (IOException e) {
      fail(target.endpoint(), e);
    }
  }

  private void fail(Endpoint endpoint, IOException cause) {
    // A member's rejection says more than another address of its name that has no listener.
    failures.merge(endpoint, cause, (first, next) -> Outage.isRejection(next) ? next : first);
    advance();
  }
}
