// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { agreeOnTracks, listTargets } from "../../../../src/steering/health/agree.ts";
import { encodeStatuses } from "../../../../src/steering/health/beliefs.ts";
import { planTargets } from "../../../../src/steering/health/targets.ts";
import { newTrack, observeOutcome, type Track } from "../../../../src/steering/health/track.ts";
import type { ProbedConfiguration, ProbeTarget } from "../../../../src/steering/health/types.ts";

const NONE = { v4: null, v6: null, target: null, probeAddress: null, probePort: 0 };

function targetsOf(probe: object, ...endpoints: object[]): readonly ProbeTarget[] {
  const pool = {
    id: "www",
    probes: ["p"],
    endpoints: endpoints.map((one) => ({ ...NONE, ...one })),
  };
  const probes = [{ id: "p", port: 80, rise: 1, fall: 1, ...probe }];
  return planTargets({ pools: [pool], probes } as unknown as ProbedConfiguration).targets;
}

test("a target lists all subjects that refer to it", () => {
  const subjects = (...endpoints: object[]) =>
    targetsOf({ kind: "push" }, ...endpoints).map((one) => one.subjects!.join(" "));
  assert.deepEqual(subjects({ id: "a", v4: "192.0.2.1", v6: "2001:DB8::1" }), [
    "www/a 192.0.2.1",
    "www/a 2001:db8::1",
  ]);
  assert.deepEqual(subjects({ id: "a", target: "LB.example.", unresolved: "pending" }), [
    "www/a lb.example",
  ]);
  assert.deepEqual(subjects({ id: "txt" }), ["www/txt"]);
  const written = { id: "a", host: "lb.example.", probeAddresses: ["192.0.2.1"] };
  const member = {
    id: "a@192.0.2.1",
    host: "lb.example.",
    v4: "192.0.2.1",
    from: { endpoint: "a" },
  };
  assert.deepEqual(subjects(written, member), ["www/a@192.0.2.1 www/a 192.0.2.1 lb.example"]);
  assert.deepEqual(subjects({ ...member, probeAddress: "192.0.2.9" }), [
    "www/a@192.0.2.1 www/a 192.0.2.9 192.0.2.1 lb.example",
  ]);
});

test("a name that could be read as an option or shell syntax is never passed as an argument", () => {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is for a shell.
  const shell = "${host}";
  const command = ["check", "{host}", "{address}:{port}", shell];
  const words = (host: string) =>
    targetsOf({ kind: "command", command }, { id: "a", v4: "192.0.2.1", host })[0]!.probe.command;
  assert.deepEqual(words("lb.example."), ["check", "lb.example", "192.0.2.1:80", shell]);
  for (const host of ["-rf.example.", "a b.example.", "a;b.example.", "{port}.example."]) {
    assert.equal(words(host)![1], "192.0.2.1");
  }
});

const RULE = { kind: "push", rise: 1, fall: 1 } as const;
const told = (track: Track, state: string): Track => {
  const outcome = { key: "", passed: state === "up", rttMs: 0, reason: "", at: 1 };
  return observeOutcome(track, { ...outcome, noVerdict: state === "unknown" }, RULE);
};

test("K7: each verdict counts at once, also after flapping, and has no RTT", () => {
  let track = newTrack(0);
  for (const state of "up down up down up down up unknown down unknown up".split(" ")) {
    track = told(track, state);
    assert.deepEqual([track.status, track.rttMs], [state, null]);
  }
});

test("G5: a pushed verdict cannot be outvoted, and a file's verdict ends when most servers lack it", () => {
  const [push, file] = [{ kind: "push" }, { kind: "file" }].map(
    (probe) => targetsOf(probe, { id: "a", v4: "192.0.2.1" })[0]!.key,
  );
  const list = listTargets([file!, push!]);
  const tracks = new Map(list.keys.map((key) => [key, told(newTrack(0), "down")]));
  let agreed: Parameters<typeof agreeOnTracks>[3] = new Map();
  const after = (statuses: string): string => {
    const reports = [1, 2].map(() => ({ digest: list.digest, statuses }));
    agreed = agreeOnTracks(list, tracks, { servers: 3, reports }, agreed, 1);
    return encodeStatuses(list, new Map([...agreed].map(([key, { track }]) => [key, track])));
  };
  assert.deepEqual(["uu", "dd", "nn", "uu"].map(after), ["ud", "dd", "nd", "ud"]);
});
