package tenure.internal.session;

/** The calls that this client sends. */
public enum Verb {
  GET("get", "lease", Lane.READ),
  WATCH("watch", "watching", Lane.WATCH),
  CLAIM("claim", "granted", Lane.CLAIM),
  ACQUIRE("acquire", "granted", Lane.WAIT),
  EXTEND("extend", "granted", Lane.EXTEND),
  RELEASE("release", "released", Lane.RELEASE),
  PLAN("plan", "plan", Lane.READ),
  MAY_START("may_start", "verdict", Lane.READ),
  STUCK("stuck", "done", Lane.READ),
  REGISTER_JOB("register_job", "done", Lane.REPORT),
  REPORT_ATTEMPT("report_attempt", "done", Lane.REPORT);

  final String request;
  final String reply;
  final Lane lane;

  Verb(String request, String reply, Lane lane) {
    this.request = request;
    this.reply = reply;
    this.lane = lane;
  }

  boolean hasEffect() {
    return lane != Lane.READ && lane != Lane.WATCH;
  }

  boolean takesLease() {
    return this == CLAIM || this == ACQUIRE;
  }

  /** Whether a member keeps the call open until it is cancelled. */
  boolean isStanding() {
    return this == ACQUIRE || this == WATCH;
  }
}
