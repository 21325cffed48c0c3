// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatEndpointTable } from "../../../../src/features/drain/endpoint-table.ts";
import {
  describeForcedOrigin,
  formatForcedResult,
  formatForcedStates,
  formatTimeLeft,
} from "../../../../src/features/drain/forced-text.ts";
import { formatEndpointList, formatEndpointSummary } from "../../../../src/features/drain/text.ts";
import type { EndpointStatus } from "../../../../src/state/documents/documents.ts";
import { drained, view } from "../../app/api/sample.ts";

const NOW = Date.UTC(2026, 10, 22, 10, 1);
const lines = (...list: readonly string[]) => [...list, ""].join("\n");

const endpoint = (id: string, pop: string, fields: Partial<EndpointStatus> = {}) => ({
  endpoint: `edge/${id}`,
  pool: "edge",
  pop,
  status: "up",
  probed: "up",
  forced: null,
  addresses: [],
  ...fields,
});

test("hundreds of endpoints are summarised in one line per location and one per trouble", () => {
  const forced = { ...drained, until: null, endpoints: 12 };
  const address = {
    address: "192.0.2.9:80",
    since: null,
    rttMs: null,
    certificateExpiresAt: null,
  };
  const refused = { ...address, status: "down", reason: "connection refused" };
  const fine = { ...address, status: "up", reason: "200" };
  const all = [
    ...Array.from({ length: 300 }, (_, i) => endpoint(`iad${i}`, "iad")),
    ...Array.from({ length: 12 }, (_, i) =>
      endpoint(`fra${i}`, "fra", { status: "draining", forced }),
    ),
    endpoint("ams1", "ams", { status: "degraded", addresses: [fine, refused] }),
    endpoint("ams2", "ams", { status: "unknown" }),
  ];
  assert.equal(
    formatEndpointSummary(all, false),
    lines(
      "300 of 314 up, 1 unknown, 1 degraded, 12 draining",
      "",
      "POP  POOL  ENDPOINTS",
      "ams  edge  0 of 2 up, 1 unknown, 1 degraded",
      "fra  edge  0 of 12 up, 12 draining",
      "iad  edge  300 of 300 up",
      "",
      "SUBJECT    STATUS",
      "pop:fra    draining (kernel update, by ops), 12 endpoints",
      "edge/ams1  degraded (connection refused)",
      "edge/ams2  unknown",
    ),
  );
  assert.equal(formatEndpointSummary([], false), "There are no endpoints.\n");
  assert.equal(
    formatEndpointSummary(all.slice(0, 2), false),
    lines("2 of 2 up", "", "POP  POOL  ENDPOINTS", "iad  edge  2 of 2 up"),
  );
  assert.match(
    formatEndpointList(all, false),
    /^pop:fra +draining +- +12 +kernel update, by ops$/m,
  );
});

test("an endpoint that some regions do not get is shown with them, and with the servers that report it", () => {
  const downFor = [
    { region: "NA", servers: ["ns3", "ns4"] },
    { region: "default", servers: [] },
  ];
  const all = [endpoint("fra1", "fra", { status: "degraded", downFor }), endpoint("iad1", "iad")];
  const text =
    "down for NA (seen by ns3, ns4) and regions that no server names (seen by most servers)";
  assert.ok(formatEndpointSummary(all, false).includes(`edge/fra1  degraded (${text})\n`));
  assert.ok(
    formatEndpointList(all, false).includes(
      lines("", "BY REGION  POP  STATUS", `edge/fra1  fra  ${text}`),
    ),
  );
});

test("trouble comes first, and a POP that is dead as a whole is one line", () => {
  const down = (reason: string) => ({
    address: "192.0.2.9:80",
    status: "down",
    since: null,
    rttMs: null,
    reason,
    certificateExpiresAt: null,
  });
  const dead = (id: string, reason: string, pool = "edge") =>
    endpoint(id, "lhr", { pool, status: "down", addresses: [down(reason)] });
  const all = [
    endpoint("ams1", "ams"),
    endpoint("iad1", "iad"),
    endpoint("iad2", "iad", { status: "down", addresses: [down("timeout")] }),
    dead("lhr1", "timeout"),
    dead("lhr2", "refused"),
    dead("lhr3", "refused", "api"),
  ];
  assert.equal(
    formatEndpointSummary(all, false),
    lines(
      "2 of 6 up, 4 down",
      "",
      "POP  POOL  ENDPOINTS",
      "lhr  api   0 of 1 up, 1 down",
      "lhr  edge  0 of 2 up, 2 down",
      "iad  edge  1 of 2 up, 1 down",
      "ams  edge  1 of 1 up",
      "",
      "SUBJECT    STATUS",
      "edge/iad2  down (timeout)",
      "pop:lhr    down (refused; timeout), all 3 endpoints",
    ),
  );
  const forced = { ...drained, until: null, endpoints: 1 };
  const one = formatEndpointSummary([endpoint("a", "fra", { status: "draining", forced })], false);
  assert.match(one, /^pop:fra {2}draining \(kernel update, by ops\), 1 endpoint$/m);
});

test("policies with the same moves share one line, and the default region comes first", () => {
  const pools = { fromPools: ["edge"], toPools: ["edge"] };
  const far = { from: ["fra"], to: ["sin"], regions: ["AS", "AS/JP"], ...pools };
  const near = { from: ["fra"], to: ["iad"], regions: ["AF", "default"], ...pools };
  const moves = ["api", "www"].flatMap((policy) => [
    { policy, ...far },
    { policy, ...near },
  ]);
  const forced = { ...drained, until: null };
  const result = {
    subject: "pop:fra",
    done: true,
    forced,
    byProbes: false,
    saved: true,
    warnings: [],
  };
  assert.equal(
    formatForcedResult({ ...result, lastLiving: [], moves }, false),
    lines(
      "pop:fra is draining (kernel update, by ops).",
      "",
      "Clients of 4 regions move from fra to iad, sin (2 policies).",
      "",
      "POLICY    FROM  TO   REGIONS",
      "api, www  fra   iad  unknown location, AF",
      "api, www  fra   sin  AS, AS/JP",
    ),
  );
  const inside = { ...near, to: ["fra"], toPools: ["spare"], regions: ["default"] };
  const text = formatForcedResult(
    { ...result, lastLiving: [], moves: [{ policy: "www", ...inside }] },
    false,
  );
  assert.match(
    text,
    /^Clients of 1 region move from fra \(edge\) to fra \(spare\) \(1 policy\)\.$/m,
  );
  assert.match(text, /^www +fra \(edge\) +fra \(spare\) +unknown location$/m);
});

test("the result of a command is printed with the traffic that moves", () => {
  const pools = { fromPools: ["edge"], toPools: ["edge"] };
  const move = { policy: "www", from: ["fra"], to: ["ams", "iad"], ...pools };
  const regions = ["EU", "EU/AT", "EU/BE", "EU/CH", "EU/CZ", "EU/DE", "EU/DK", "EU/ES"];
  const result = {
    subject: "pop:fra",
    done: true,
    forced: { ...drained, until: null },
    saved: true,
    warnings: ["a"],
    lastLiving: [],
    moves: [{ ...move, regions }],
    byProbes: false,
  };
  assert.equal(
    formatForcedResult(result, false),
    lines(
      "pop:fra is draining (kernel update, by ops).",
      "a.",
      "",
      "Clients of 8 regions move from fra to ams, iad (1 policy).",
      "",
      "POLICY  FROM  TO        REGIONS",
      "www     fra   ams, iad  EU, EU/AT, EU/BE, EU/CH, EU/CZ, EU/DE and 2 more",
    ),
  );
  const lastLiving = [{ policy: "www", why: "nobody is left" }];
  assert.equal(
    formatForcedResult({ ...result, done: false, moves: [], warnings: [], lastLiving }, false),
    lines(
      "pop:fra would be draining (kernel update, by ops).",
      "",
      "policy www: nobody is left",
      "Without --force this is refused.",
    ),
  );
  const ended = { ...result, forced: null, byProbes: true, warnings: [], moves: [], saved: false };
  assert.match(
    formatForcedResult(ended, false),
    /^pop:fra is not forced; the probes decide\.\nThe state could not be/,
  );
  const all = { ...ended, subject: "all", saved: true };
  assert.equal(
    formatForcedResult(all, false),
    "All states forced by commands have ended; the probes decide again.\n",
  );
});

test("of 200 POPs, a move names those that lose or gain clients first", () => {
  const all = Array.from({ length: 200 }, (_, i) => `p${i}`).sort();
  const usual = { policy: "www", fromPools: ["edge"], toPools: ["edge"] };
  const moves = [
    { ...usual, regions: ["default"], from: all, to: all.filter((pop) => pop !== "p77") },
    { ...usual, regions: ["EU/DE"], from: ["p77"], to: ["p78"] },
  ];
  const result = { subject: "pop:p77", done: true, forced: drained, byProbes: false, saved: true };
  const text = formatForcedResult({ ...result, warnings: [], lastLiving: [], moves }, false);
  assert.match(text, /^Clients of 2 regions move from p77 to p78, p0, .* and 193 more /m);
  assert.match(text, /^www +p77, p0, .* and 194 more +p0, .* and 193 more +unknown location$/m);
});

test("where another state decides, the probes are not mentioned", () => {
  const result = {
    done: true,
    forced: null,
    byProbes: false,
    saved: true,
    lastLiving: [],
    moves: [],
  };
  const print = (subject: string, warning: string) =>
    formatForcedResult({ ...result, subject, warnings: [warning] }, false);
  const drain = "web/fra1 is draining, because of the drain of pop:fra";
  assert.equal(print("web/fra1", drain), lines(`${drain}.`));
  assert.equal(print("pool:web", "a"), lines("pool:web has no forced state of its own.", "a."));
  assert.equal(print("all", "a"), lines("All states forced by commands have ended.", "a."));
});

test("the forced states of a server are shown with their remaining time", () => {
  assert.equal(
    formatForcedStates(
      [drained, { ...drained, subject: "pop:old", configured: false }],
      NOW,
      false,
    ),
    lines(
      "",
      "FORCED   STATE     TIME LEFT   ENDPOINTS       WHY",
      "pop:fra  draining  1 h 59 min  1               kernel update, until 12:00 UTC, by ops",
      "pop:old  draining  1 h 59 min  not configured  kernel update, until 12:00 UTC, by ops",
    ),
  );
  assert.equal(formatForcedStates([], NOW, false), "");
  const left = { 0: "0 s", 59: "59 s", 60: "1 min", 90: "1 min 30 s", 86460: "1 d" };
  for (const [secs, text] of Object.entries(left)) {
    const time = new Date(NOW + Number(secs) * 1000).toISOString();
    assert.equal(formatTimeLeft(time, NOW), text);
  }
});

test("author, reason and end time are shown, and untrusted text is escaped", () => {
  const day = 86_400_000;
  const text = "kernel update, until 2026-11-22 12:00 UTC, by ops";
  assert.equal(describeForcedOrigin(drained, NOW - day), text);
  const own = { ...drained, source: "configuration" as const, reason: "", until: null };
  assert.equal(describeForcedOrigin(own, NOW), "by the configuration");
  const nasty = { ...drained, reason: "\u001b[2J\n", author: "a\u0007" };
  for (const shown of [
    formatForcedStates([nasty], NOW, true),
    formatEndpointSummary([endpoint("a", "fra", { status: "draining", forced: nasty })], true),
  ]) {
    assert.ok(shown.includes("\\x1b[2J\\x0a") && shown.includes("a\\x07"), shown);
  }
});

test("endpoints are printed with one line per address", () => {
  assert.equal(
    formatEndpointTable(view().endpoints(), false),
    lines(
      "ENDPOINT  POP  STATUS   ADDRESS       PROBE  RTT MS  SINCE                     REASON",
      "fra-1     fra  up       192.0.2.10    up       12.3  2026-11-22T10:00:01.000Z  200 OK",
      "                        2001:db8::10  down        -  -                         timeout",
      "iad-1     iad  unknown",
    ),
  );
  assert.equal(formatEndpointTable([], false), "There are no endpoints.\n");
  const [first] = view().endpoints();
  const [address] = first!.addresses;
  const secure = { ...address!, certificateExpiresAt: "2027-01-31T12:00:00.000Z" };
  assert.match(
    formatEndpointTable([{ ...first!, addresses: [secure, address!] }], false),
    /SINCE +CERTIFICATE +REASON\n.* 2027-01-31 +200 OK\n.* - +200 OK\n/,
  );
});

test("a host without addresses has its reason under REASON, also beside several probes", () => {
  const address = { address: "192.0.2.9:80", status: "up", since: null, rttMs: null, reason: "" };
  const addresses = ["web", "ping"].map((probe) => ({ ...address, probe }));
  const all = [
    endpoint("cdn", "iad", { unresolved: "NXDOMAIN" }),
    endpoint("a", "fra", { addresses }),
  ];

  const [heading, unresolved] = formatEndpointTable(all, false).split("\n");
  assert.equal(unresolved.indexOf("NXDOMAIN"), heading.indexOf("REASON"));
});
