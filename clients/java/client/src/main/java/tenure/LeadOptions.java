package tenure;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** The options of an election. Immutable: each method returns a changed copy. */
public final class LeadOptions {
  @Nullable Long ttl;
  @Nullable String holder;
  @Nullable String value;
  @Nullable Long stopMargin;
  long restartAfter = 5_000;
  boolean outlastsRefusals;

  private LeadOptions() {}

  /** Returns the default options. */
  public static LeadOptions defaults() {
    return new LeadOptions();
  }

  /** Sets how long the lease outlasts a crash of this process. The default is the client's ttl. */
  public LeadOptions ttl(Duration ttl) {
    LeadOptions copy = copy();
    copy.ttl = Arguments.ttl(ttl);
    return copy;
  }

  /** Sets the holder's name. The default is the client's holder. */
  public LeadOptions holder(String holder) {
    LeadOptions copy = copy();
    copy.holder = Arguments.name("holder", holder);
    return copy;
  }

  /** Sets a value of up to 1 KiB that readers of the lease see, such as an address. */
  public LeadOptions value(String value) {
    LeadOptions copy = copy();
    copy.value = Arguments.value(value);
    return copy;
  }

  /**
   * Sets the time that the work needs to stop, at most half of the ttl. If no extend succeeds, the
   * work is cancelled that long before the lease can be lost. The default is a fifth of the ttl.
   */
  public LeadOptions stopMargin(Duration stopMargin) {
    LeadOptions copy = copy();
    copy.stopMargin = Arguments.millis("stopMargin", stopMargin);
    return copy;
  }

  /** Sets the pause between a failure of the work and the next campaign. The default is 5 s. */
  public LeadOptions restartAfter(Duration restartAfter) {
    LeadOptions copy = copy();
    copy.restartAfter = Arguments.millis("restartAfter", restartAfter);
    return copy;
  }

  /** Only for the starter, whose tasks ask again after a refusal. It can change in any release. */
  public LeadOptions outlastRefusals() {
    LeadOptions copy = copy();
    copy.outlastsRefusals = true;
    return copy;
  }

  private LeadOptions copy() {
    LeadOptions copy = new LeadOptions();
    copy.outlastsRefusals = outlastsRefusals;
    copy.ttl = ttl;
    copy.holder = holder;
    copy.value = value;
    copy.stopMargin = stopMargin;
    copy.restartAfter = restartAfter;
    return copy;
  }
}
