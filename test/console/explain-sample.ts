// SPDX-License-Identifier: Apache-2.0
/** An explanation that has every field of the API. No server gives all of them in one answer. */
import type { ExplainDocument, SteeringExplanation } from "../../src/state/documents/documents.ts";

const site = { pool: "www", standby: false, otherRow: false, endpoints: 3, living: 3 };
const candidate = { pop: "iad", rank: 1, weight: 100, kept: true, why: "picked", notes: ["up"] };
const branch = { share: 0.5, partV4: 0.6, partV6: 0.4, partOther: 0.3, why: "own is up" };

const steering: SteeringExplanation = {
  policy: "www",
  map: "world",
  layer: "resolvers",
  list: "resolvers.csv",
  region: "SA/BR",
  networkBits: 16,
  scope: 24,
  scopeCause: "endpoints",
  planRow: 7,
  planState: "degraded",
  picker: "name",
  bundled: true,
  ttlSecs: 30,
  allDownRule: false,
  candidates: [
    { ...candidate, endpoint: "www/iad1", picked: true },
    { ...candidate, endpoint: "www/iad2", picked: false },
  ],
  shared: {
    by: "load",
    pops: [{ pop: "iad", part: 1, fullRatio: 0.8, resource: "disk", doubted: true }],
  },
  sites: [
    { ...site, pop: "gru", rank: 0, distanceKm: 493, living: 0, status: null, serves: false },
    {
      ...site,
      pop: "iad",
      rank: 1,
      distanceKm: 7204,
      byCable: false,
      status: "up",
      serves: true,
      latencyMs: 120,
      latencyBy: "browsers",
      policy: "inner",
      leftOut: true,
      downHere: true,
      unreached: true,
      belowMinUpRatio: true,
    },
  ],
  dropped: [
    {
      endpoint: "www/gru1",
      why: "rank 0; down: late",
      pop: "gru",
      health: "down: late",
      status: "down",
      reason: "late",
      decidedBy: "probes",
    },
  ],
  machines: 2,
  branch: "www/own",
  shares: [
    { ...branch, branch: "www/own", state: "up", picked: true },
    { ...branch, branch: "www/rented", state: "up", picked: false },
  ],
  destination: {
    pops: [{ pop: "iad", part: 1, family: null }],
    why: "failover",
    detail: "gru is down",
    causes: [{ kind: "pop", id: "gru", state: "passed-over" }],
    byShares: false,
  },
};

export const sample: ExplainDocument = {
  question: { name: "www.example.org.", type: "A" },
  client: "198.51.100.7",
  subnet: "192.0.2.0/24",
  zone: "example.org.",
  serial: 12,
  epoch: 3,
  synthesized: true,
  reflected: false,
  prohibited: false,
  answers: ["192.0.2.10"],
  steering,
  hints: [{ key: "ipv4hint", steering: { ...steering, policy: "hinted" } }],
  replyText: "www.example.org.\t30\tIN\tA\t192.0.2.10\n",
  replyBase64: "AACEAAABAAE=",
  warnings: ["a source is not known"],
};
