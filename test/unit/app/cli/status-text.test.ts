// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { statusText, transitionsText } from "../../../../src/app/cli/status-text.ts";
import type { OverloadStatus } from "../../../../src/state/documents/documents.ts";
import { view } from "../api/sample.ts";

const v = view();
const status = { ...v.status(), live: v.live(), ready: v.ready() };
const lines = (...list: readonly string[]) => [...list, ""].join("\n");

test("status prints a summary of the whole server", () => {
  assert.equal(
    statusText(status, false),
    lines(
      "server     ns1",
      "program    version 0.1.0, pid 42, kernel ts",
      "started    2026-11-22T10:00:00.000Z",
      "live       yes",
      "ready      yes",
      "table      revision 3, epoch 7, live",
      "digest     c0ffee",
      "memory     3.0 of 64.0 MiB, 5 %",
      "zones      1",
      "endpoints  1 of 2 up, 1 unknown; 1 forced",
      "listen     127.0.0.1:5300, [::1]:5300",
      "",
      "THREAD   STATE    RESTARTS  EPOCH  QUERIES  DROPPED",
      "udp-0    running         0      7     1234        5",
      "control  running         1      -        0        -",
    ),
  );
});

test("datagrams dropped by a full socket buffer are shown if there are any", () => {
  const text = statusText({ ...status, socketDrops: 12 }, false);
  assert.match(text, /^dropped {4}12 datagrams, because socket buffers were full$/m);
});

test("problems are shown with their reasons", () => {
  const text = statusText(
    {
      ...status,
      digest: "",
      ready: { ok: false, reasons: ["no table", "udp-0 lags"] },
      faults: ["azimuth.yaml:3:1 error CONFIG_KEY_UNKNOWN zonse"],
    },
    false,
  );
  assert.match(text, /^ready {6}no: no table; udp-0 lags$/m);
  assert.match(text, /^digest {5}none yet$/m);
  const end = "\nfaults of the last reload\n  azimuth.yaml:3:1 error CONFIG_KEY_UNKNOWN zonse\n";
  assert.ok(text.endsWith(end));
});

test("resolvers of forwarded zones are shown, with the reason why one is avoided", () => {
  const counts = { answered: 7, failed: 5 };
  const upstreams = [
    { upstream: "10.0.0.1:53", state: "open", ...counts, error: "it did not answer" },
    { upstream: "10.0.0.2:53", state: "closed", ...counts, error: null },
  ] as const;
  const text = statusText({ ...status, upstreams }, false);
  assert.match(text, /^resolver 10.0.0.1:53 +open, answered 7, failed 5: it did not answer$/m);
  assert.match(text, /^resolver 10.0.0.2:53 +closed, answered 7, failed 5$/m);
});

test("XDP answers are shown if XDP is configured", () => {
  const base = { mode: "native", refusal: null, interfaces: [], answers: 0, passed: {} } as const;
  const passed = { option: 2, name: 0, type: 1 };
  const interfaces = [
    { name: "eth0", refusal: null, answers: 7, passed },
    {
      name: "eth1",
      refusal: "another XDP program is attached to the interface",
      answers: 0,
      passed: {},
    },
  ];
  const text = statusText({ ...status, xdp: { ...base, interfaces } }, false);
  assert.match(text, /^xdp eth0 +mode native, answered 7, passed 3 \(option 2, type 1\)$/m);
  assert.match(text, /^xdp eth1 +not in use: another XDP program is attached to the interface$/m);
  const none = statusText({ ...status, xdp: { ...base, refusal: "no rights" } }, false);
  assert.match(none, /^xdp {8}not in use: no rights$/m);
});

test("transitions are printed in order", () => {
  assert.equal(
    transitionsText(v.transitions(2), false),
    lines(
      "TIME                      KIND      SUBJECT  FROM  TO    REASON",
      "2026-11-22T10:00:02.000Z  endpoint  fra-1    up    down  3 outcomes in a row",
      "2026-11-22T10:00:03.000Z  endpoint  fra-1    down  up    3 outcomes in a row",
    ),
  );
  assert.match(transitionsText([], false), /^Nothing has changed/);
});

test("states have colours on a terminal", () => {
  assert.match(transitionsText(v.transitions(1), true), /\u001b\[31mdown\u001b\[0m/);
  assert.match(transitionsText(v.transitions(1), true), /\u001b\[32mup\u001b\[0m/);
});

test("zones served in an older version are listed, as are other deviations", () => {
  const staleZones = ["a.", "b.", "c.", "d.", "e.", "f."];
  const ready = { ok: true, reasons: [], warnings: ["the configuration is refused"] };
  const text = statusText({ ...status, staleZones, ready }, false);
  assert.match(text, /^zones +1, stale: a\., b\., c\., d\., e\. and 1 more$/m);
  assert.match(text, /^ready +yes, but the configuration is refused$/m);
});

test("priority is shown, and an overload with its causes", () => {
  const textOf = (refusal: string | null, last: OverloadStatus["last"]) =>
    statusText({ ...status, overload: { refusal, regularNetworks: 12, last } }, false);
  assert.match(textOf("it needs the native pump", null), /^priority +not in force: it needs/m);
  const zones = [
    { name: "example.org.", queriesPerSecond: 900 },
    { name: "other", queriesPerSecond: 5 },
  ];
  const last = { since: "10:00", until: null, dropped: 7, zones, networks: [] };
  const rows = lines(
    "priority   12 regular networks, valid cookies",
    "overload   since 10:00, 7 queries dropped",
    "  zones    example.org. 900/s, other 5/s",
    "  senders  unknown",
  );
  assert.ok(textOf(null, last).includes(rows), textOf(null, last));
  assert.match(textOf(null, { ...last, until: "10:05" }), /^overload +from 10:00 to 10:05, 7/m);
});
