// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildExplainVerdict } from "../../../../../src/app/console/explain/verdict.ts";
import { sample } from "../../../../console/explain-sample.ts";

const base = { ...sample.steering!, branch: undefined, shares: [] };
const told = (more: object) => buildExplainVerdict({ ...sample, steering: { ...base, ...more } });
const GRU_DOWN = { kind: "pop", id: "gru", state: "passed-over" };
const IAD_FULL = { kind: "pop", id: "iad", state: "full" };
const because = (why: string, detail: string, causes: object[] = []) => ({
  destination: { ...base.destination, why, detail, causes },
});

test("a forced state is not described as a failure", () => {
  const dropped = [{ ...base.dropped[0], reason: "by ann", decidedBy: "order" }];
  assert.match(told({ dropped }).text, /gru is down: 1 of 3 endpoints forced down \(by ann\)\.$/);
  assert.match(told({}).text, /gru is down: 1 of 3 endpoints failed \(late\)\.$/);
});

test("the explanation of shared traffic also names the nearer POP that is down", () => {
  assert.match(told(because("wish", "latency")).text, /gru is down; clients are shared by latency/);
  assert.match(
    told(because("load", "gru is down; iad is full", [GRU_DOWN, IAD_FULL])).text,
    /because gru is down; iad is full \(load 80 %\)\.$/,
  );
});

test("an empty answer is an error if all endpoints are down, and a warning if the type is missing", () => {
  const none = told({ candidates: [], ...because("all-down", "no endpoint is healthy") });
  assert.deepEqual(none, {
    tone: "bad",
    text: "Brazil gets no endpoint, because no endpoint is healthy.",
  });
  assert.equal(told({ candidates: [] }).tone, "warn");
});

test("an error is named by the response code", () => {
  const { text } = buildExplainVerdict({
    ...sample,
    steering: null,
    hints: [],
    replyBase64: "AACEAgABAAA=",
  });
  assert.equal(text, "All clients get SERVFAIL for www.example.org.");
});

test("a forwarded query has no reply to explain", () => {
  const replyText = ";; The query is forwarded to 127.0.0.1.\n";
  const { text } = buildExplainVerdict({
    ...sample,
    steering: null,
    hints: [],
    replyBase64: "",
    replyText,
  });
  assert.equal(text, "The query is forwarded to 127.0.0.1.");
});

test("a full POP is given as the reason for the split, not for the client's choice of that POP", () => {
  const pops = ["iad", "fra"].map((pop) => ({ pop, part: 0.5, family: null }));
  assert.match(
    told({ destination: { why: "load", detail: "iad is full", causes: [IAD_FULL], pops } }).text,
    /^Brazil is split, because iad is full \(load 80 %\): iad 50 %, fra 50 %\. This client goes to iad/,
  );
});

test("a distance along cables says so", () => {
  const sites = base.sites.map((site) => ({ ...site, byCable: true }));
  assert.match(told({ sites }).text, /iad, 7,200 km away by cable,/);
});
