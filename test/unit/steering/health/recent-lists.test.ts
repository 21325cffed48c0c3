// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { agreeOnTracks, listTargets } from "../../../../src/steering/health/agree.ts";
import {
  alignReports,
  RECENT_LISTS_MAX,
  rememberList,
} from "../../../../src/steering/health/recent-lists.ts";
import { newTrack } from "../../../../src/steering/health/track.ts";

test("servers that still have the previous list can outvote this one", () => {
  const recent = new Map();
  const old = rememberList(recent, listTargets(["a", "c", "d"]));
  const list = rememberList(recent, listTargets(["b", "c", "d", "e"]));
  const report = { digest: old.digest, statuses: "udu" };
  const vantages = alignReports({ servers: 3, reports: [report, { ...report }] }, list, recent);
  assert.equal(vantages.reports[0]!.statuses, "?du?");
  const own = (key: string) => ({ ...newTrack(0), status: key === "d" ? "down" : "up" }) as const;
  const tracks = new Map(list.keys.map((key) => [key, own(key)]));
  const agreed = agreeOnTracks(list, tracks, vantages, new Map(), 0);
  assert.deepEqual(
    [...agreed.values()].map(({ track, common }) => `${track.status} ${common}`),
    ["up null", "down down", "up up", "up null"],
  );
});

test("old lists are forgotten, and a report about an unknown one stays as it is", () => {
  const recent = new Map();
  const lists = Array.from({ length: RECENT_LISTS_MAX + 1 }, (_, i) => listTargets([`k${i}`]));
  for (const list of lists) rememberList(recent, list);
  assert.equal(recent.size, RECENT_LISTS_MAX);
  const reports = [{ digest: lists[0]!.digest, statuses: "d" }];
  assert.deepEqual(alignReports({ servers: 2, reports }, lists.at(-1)!, recent).reports, reports);
});
