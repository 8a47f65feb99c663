// What the dialogs say and send to run, pause or resume a job. All need a job with a schedule.

/** @import { Action } from "./actions.js" */
import { html } from "./dom.js";
import { checkbox } from "./widgets.js";

/**
 * @param {string} [key] A failed or missed occurrence. Without it, the member chooses a new key.
 * @returns {Action}
 */
export function run(key) {
  const effect = key
    ? `One of the job's schedulers runs the occurrence ${key}.`
    : "One of the job's schedulers starts an extra run. It replaces no scheduled occurrence.";
  const again = html("input", { type: "checkbox" });
  return {
    verb: "Run",
    content: [
      html("p", {}, effect),
      html("p", {}, "A job that only cron starts has no scheduler."),
      key && checkbox("Run it even if it counts as done, as with --at-most-once.", again),
    ],
    path: "v1/jobs/run",
    fields: () => ({ key, again: again.checked || undefined }),
    outcome: "The run was requested.",
  };
}

/** @returns {Action} */
export function pause() {
  return {
    verb: "Pause",
    content: [
      html("p", {}, "No run starts until you resume the job, and a waiting request is withdrawn."),
      html("p", {}, "A run that has started continues. A retry that waits is dropped."),
    ],
    path: "v1/jobs/pause",
    fields: () => ({ paused: true }),
    outcome: "The job was paused.",
  };
}

/** @returns {Action} */
export function resume() {
  return {
    verb: "Resume",
    content: [html("p", {}, "Runs can start again. Times during the pause are not caught up.")],
    path: "v1/jobs/pause",
    fields: () => ({ paused: false }),
    outcome: "The job was resumed.",
  };
}
