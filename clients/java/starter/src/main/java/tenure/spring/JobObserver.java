package tenure.spring;

import java.lang.reflect.Method;

/** Surrounds each run of a {@link TenureJob}. This type also loads without Micrometer. */
interface JobObserver {
  JobObserver NONE = (bean, method, call) -> call.run();

  /** The call of a job's method. */
  interface Call {
    void run() throws Exception;
  }

  void observe(Object bean, Method method, Call call) throws Exception;
}
