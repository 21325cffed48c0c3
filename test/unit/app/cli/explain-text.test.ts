// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { explainText } from "../../../../src/app/cli/explain-text.ts";
import { story } from "../api/sample.ts";

const lines = (...list: readonly string[]) => [...list, ""].join("\n");

test("a steered answer is explained from question to reply", () => {
  assert.equal(
    explainText(story, false),
    lines(
      "question  www.example.org. A",
      "pick      fra-1 (fra)",
      "TTL       30 s",
      "client    198.51.100.7, for the network 192.0.2.0/24",
      "zone      example.org. serial 2026112203",
      "epoch     7",
      "policy    www",
      "map       world",
      "layer     country, a network of 22 bits",
      "region    de",
      "scope     /22",
      "picker    rendezvous",
      "plan      row 3, normal",
      "",
      "   POP  POOL  DISTANCE  ENDPOINTS  NOTE",
      "*  fra  www      12 km  all 3 up   serves",
      "",
      "   CANDIDATE  POP  RANK  WEIGHT  WHY                                HEALTH",
      "*  fra-1      fra     0   65535  picked                             up: status 200",
      "-  iad-1      iad     1     100  dropped: rank 1, rank 0 is served",
      "",
      "NO CANDIDATE  WHY",
      "syd-1         draining",
      "",
      "reply",
      "  ;; NOERROR",
      "  www.example.org.\t30\tIN\tA\t192.0.2.10",
    ),
  );
});

test("latencies are shown beside the distance if the policy compares them", () => {
  const [site] = story.steering!.sites as [NonNullable<typeof story.steering>["sites"][number]];
  const sites = [{ ...site, latencyMs: 12.5, latencyBy: "agents" }, site];
  const text = explainText({ ...story, steering: { ...story.steering!, sites } }, false);
  assert.match(text, /^ +POP +POOL +DISTANCE +LATENCY +ENDPOINTS/m);
  assert.match(text, /12 km +12\.5 ms, by agents +all 3 up/);
});

test("an answer of the zone's own data is marked as such", () => {
  const plain = { ...story, subnet: "", steering: null, synthesized: true };
  const text = explainText(plain, false);
  assert.match(text, /^client {4}198\.51\.100\.7$/m);
  assert.match(text, /^zone .*, synthesized from a wildcard$/m);
  assert.match(text, /^policy {4}none: the answer comes from the zone file$/m);
  assert.doesNotMatch(text, /CANDIDATE/);
});

test("each address hint is explained under its key", () => {
  const steering = story.steering!;
  const hints = ["ipv4hint", "ipv6hint"].map((key) => ({ key, steering }));
  const text = explainText({ ...story, steering: null, hints }, false);
  assert.doesNotMatch(text, /comes from the zone file/);
  const told = text.split("\n").filter((line) => /^(hint|policy|pick |\*)/.test(line));
  const pick = "pick    fra-1 (fra)";
  const site = "*  fra  www      12 km  all 3 up   serves";
  const row = "*  fra-1      fra     0   65535  picked                             up: status 200";
  assert.deepEqual(told, [
    "hint    ipv4hint",
    pick,
    "policy  www",
    site,
    row,
    "hint    ipv6hint",
    pick,
    "policy  www",
    site,
    row,
  ]);
});

test("an explanation without a zone shows that no answer is sent", () => {
  const nothing = { ...story, zone: null, steering: null, replyText: "" };
  const text = explainText(nothing, false);
  assert.match(text, /^zone {6}none on this server$/m);
  assert.ok(text.endsWith("reply  no answer is sent\n"));
});

test("the all-down rule and an empty pick are reported", () => {
  const steering = { ...story.steering!, allDownRule: true, candidates: [], dropped: [] };
  const text = explainText({ ...story, steering }, false);
  assert.match(text, /^plan {6}row 3, normal; no endpoint is available, so allDown applies$/m);
  assert.match(text, /^The policy has no endpoint to choose from for this query\.$/m);
  assert.match(text, /^pick {6}nothing$/m);
  assert.doesNotMatch(text, /NO CANDIDATE/);
});

test("empty columns are omitted: a past answer shows no health and no POP order", () => {
  const candidates = story.steering!.candidates.map((one) => ({ ...one, notes: [] }));
  const steering = { ...story.steering!, candidates, sites: [], dropped: [] };
  const text = explainText({ ...story, steering }, false);
  assert.match(text, /CANDIDATE +POP +RANK +WEIGHT +WHY\n/);
  assert.doesNotMatch(text, /DISTANCE|HEALTH|\n\n\n/);
});

test("a reply cannot inject terminal escapes, and keeps its tabs and line breaks", () => {
  const text = explainText({ ...story, replyText: 'a\tTXT\t"\u001b[2J"\nb\n' }, false);
  assert.ok(text.endsWith('reply\n  a\tTXT\t"\\x1b[2J"\n  b\n'));
});

test("the pick stands out in colour", () => {
  assert.match(explainText(story, true), /\u001b\[32mpicked\u001b\[0m/);
});
