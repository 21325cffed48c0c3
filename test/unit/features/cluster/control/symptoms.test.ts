// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findFleetSymptoms,
  findRolloutSymptoms,
} from "../../../../../src/features/cluster/control/symptoms.ts";

const member = (name: string, more = {}) => ({
  name,
  address: "",
  role: "follower",
  since: null,
  revision: 4,
  reasons: [],
  ...more,
});
const warning = (...warnings: string[]) => ({ report: { digest: null, warnings } });

test("troubles of other servers are listed, and this server's own are not repeated", () => {
  const refusal = { revision: 3, refused: 4, reasons: ["no room"] };
  const cluster = {
    name: "ns1",
    revision: 4,
    trouble: "",
    members: [
      member("ns1", { ...refusal, ...warning("own", "its clock is 9 s behind") }),
      member("ns2", { ...refusal, ...warning("common") }),
      member("ns3", { role: "unreachable", revision: 0 }),
    ],
    subscribers: [
      member("e1", { revision: 3 }),
      member("e2", { differs: ["zones"], ...warning("its own") }),
    ],
    absentSubscribers: [
      { name: "e3", follows: "ns1", revision: 2, seenAt: "2026-01-01T00:00:00Z" },
    ],
  };
  const own = {
    startedAtMs: 0,
    clockOffsetMs: 0,
    warnings: () => ["own", "common"],
    hasRefusal: () => true,
  };
  assert.deepEqual(
    Array.from(
      findFleetSymptoms(cluster, { ...own, clockOffsetMs: 9000 }),
      ({ kind, subject, details }) => `${kind} ${subject}: ${details}`,
    ),
    [
      "server-unreachable ns3: ",
      "follower-absent e3: it had revision 2 from ns1",
      "server-refuses ns1: no room",
      "server-warns ns1: its clock is 9 s behind that of the cluster",
      "server-refuses ns2: no room",
      "server-behind e1: it serves revision 3, not 4",
      "server-differs e2: it has other zone data",
      "server-warns e2: its own",
    ],
  );
  const kinds = (more: object) =>
    Array.from(
      findFleetSymptoms({ name: "ns1", revision: 4, trouble: "", members: [], ...more }, own),
      ({ kind }) => kind,
    );
  assert.deepEqual(kinds({ members: [member("ns1", refusal), member("ns2")] }), []);
  assert.deepEqual(kinds({ trouble: "silence", following: {} }), ["not-following"]);
  assert.deepEqual(kinds({ trouble: "in use", lacksPort: true }), ["cluster-port"]);
  assert.deepEqual(kinds({ trouble: "ns2 cannot listen on it" }), ["no-leader"]);
});

test("a rollout is a notice until a guard fails, and its withdrawal is shown for an hour", () => {
  const running = { revision: 4, rollout: { revision: 5, percent: 10 } };
  const staged = (holds: boolean) => ({
    ...{ revision: 5, percent: 10, reason: "", at: null, obstacles: [] },
    servers: [{ name: "ns2", guards: [{ guard: "servfail", holds, text: "3 %" }] }],
  });
  const kinds = (...given: Parameters<typeof findRolloutSymptoms>) =>
    findRolloutSymptoms(...given).map(({ kind, details }) => `${kind} ${details}`);
  assert.deepEqual(kinds(running, staged(true), 0), ["rollout "]);
  assert.deepEqual(kinds(running, staged(false), 0), ["rollout-held guard servfail on ns2: 3 %"]);
  const gone = {
    revision: 5,
    percent: 0,
    movedBy: "",
    why: "guard",
    since: new Date(0).toISOString(),
  };
  assert.deepEqual(kinds({ revision: 4 }, gone, 1000), ["rollout-withdrawn guard"]);
  assert.deepEqual(kinds({ revision: 4 }, gone, 3_600_000), []);
  assert.deepEqual(kinds({ revision: 6 }, gone, 1000), []);
  assert.deepEqual(kinds({ revision: 4 }, { ...gone, movedBy: "ana" }, 1000), []);
});
