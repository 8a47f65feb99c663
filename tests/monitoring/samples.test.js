// The arithmetic behind the overview's rates and quantiles, and behind the pace of searches.

/** @import { Status } from "../../crates/server/dashboard/types.js" */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SearchPace } from "../../crates/server/dashboard/pace.js";
import { Samples, quantile, rate, totalSinceStart } from "../../crates/server/dashboard/samples.js";

/** @param {(object | undefined)[]} reports */
function status(...reports) {
  return /** @type {Status} */ ({
    members: reports.map((report, id) => ({ id: `${id}`, report })),
  });
}

it("rates skip restarts, absent members and long pauses", () => {
  const samples = new Samples();
  samples.add(status({ uptime_ms: 1000, grants: 0 }, { uptime_ms: 9000, grants: 50 }), 0);
  samples.add(status({ uptime_ms: 3000, grants: 10 }, { uptime_ms: 11_000, grants: 54 }), 2000);
  samples.add(status({ uptime_ms: 5000, grants: 12 }, { uptime_ms: 500, grants: 99 }), 4000);
  samples.add(status({ uptime_ms: 7000, grants: 18 }, undefined), 6000);
  samples.add(status({ uptime_ms: 61_000, grants: 99 }), 60_000);
  const rates = samples.intervals.map((interval) => rate(interval, ({ grants }) => grants));
  assert.deepEqual(rates, [undefined, 7, 1, 3, undefined]);
  samples.add(status(), 310_000);
  assert.equal(samples.intervals.length, 2);
});

it("quantiles interpolate within the buckets of all members", () => {
  const reports = [
    [50, 0, 0],
    [0, 40, 10],
  ].map((buckets) => ({ latency: { extend: { buckets } } }));
  const total = totalSinceStart(status(...reports));
  assert.deepEqual(
    [0.25, 0.5, 0.7, 0.99].map((fraction) => quantile(fraction, "extend", [10, 20], total)),
    [5, 10, 15, 20],
  );
  assert.equal(quantile(0.5, "claim", [10, 20], total), undefined);
});

it("the past adds up members that sample at different instants, and continues in the present", () => {
  /** @param {number[][]} samples Each has its age and its grants. */
  const member = (...samples) => ({
    id: "",
    samples: samples.map(([ago_ms, grants]) => {
      return { ago_ms, grants, uptime_ms: 60_000 - ago_ms, ends: {}, rejections: {}, latency: {} };
    }),
  });
  const members = [
    member([11_000, 0], [6000, 5], [1000, 15]),
    member([9000, 0], [4000, 50]),
    member(),
  ];
  const samples = new Samples();
  samples.add(status({ uptime_ms: 60_000, grants: 15 }), 20_000);
  samples.setPast({ members }, 20_000);
  samples.add(status({ uptime_ms: 62_000, grants: 21 }), 22_000);
  assert.deepEqual(
    samples.withPast().map((interval) => [interval.end, rate(interval, ({ grants }) => grants)]),
    [
      [14_000, 1],
      [19_000, 12],
      [22_000, 3],
    ],
  );
});

it("searches slow down for a large table or slow scans, but not for a slow network", () => {
  const pace = new SearchPace();
  assert.equal(pace.restMs(1_000_000), 100_000);
  const rests = [205, 900, 205, 250, 260, 270].map((responseMs) => {
    pace.record(responseMs, 200);
    return pace.restMs(0);
  });
  assert.deepEqual(rests, [0, 0, 0, 0, 0, 5000]);
});
