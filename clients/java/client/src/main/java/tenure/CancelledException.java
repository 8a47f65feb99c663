package tenure;

/** Work was cancelled or has lost its lease. It is no success, even if it returned normally. */
public final class CancelledException extends TenureException {
  private static final long serialVersionUID = 1;

  /** Creates the exception. */
  public CancelledException(String message) {
    super(message);
  }
}
