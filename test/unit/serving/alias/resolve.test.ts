// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Outside, resolveAlias, STALE_MS_MAX } from "../../../../src/serving/alias/resolve.ts";
import type { Found, HostLookup } from "../../../../src/steering/discovery/types.ts";
import { foundOf } from "../../../support/steering/hosts.ts";

const END = { kind: "remote", name: "cdn.example.", ttlSecs: 300 } as const;
const BOTH = ["192.0.2.2", "192.0.2.1", "2001:db8::1"];
const world = (find: Outside["find"], more: Partial<Outside> = {}): Outside => ({
  ...{ find, failureOf: () => null, subnetsOf: () => null, nowMs: 1000 },
  ...more,
});

test("each result of the resolver has its answer", () => {
  const served = (found: Found | null, more = {}) =>
    (["A", "AAAA"] as const).map((type) => {
      const { state, ttlSecs, answers } = resolveAlias(
        type,
        END,
        world(() => found, more),
      );
      return `${state} ${answers[0] ? `${ttlSecs} [${answers[0].addresses}]` : "SERVFAIL"}`;
    });
  const good = foundOf(BOTH, { ttlSecs: 60 });
  const failing = { ...good, failingSinceMs: 0 };
  assert.deepEqual(served(good), ["ok 60 [192.0.2.1,192.0.2.2]", "ok 60 [2001:db8::1]"]);
  assert.deepEqual(served(foundOf(["192.0.2.1"], { ttlSecs: 900 })), [
    "ok 300 [192.0.2.1]",
    "ok 300 []",
  ]);
  assert.deepEqual(served(foundOf([], { missing: true })), ["ok 60 []", "ok 60 []"]);
  assert.deepEqual(served(null), ["waiting SERVFAIL", "waiting SERVFAIL"]);
  assert.equal(served(null, { failureOf: () => "timeout" })[0], "failed SERVFAIL");
  assert.equal(served(failing, { nowMs: STALE_MS_MAX - 1 })[1], "stale 60 [2001:db8::1]");
  assert.equal(served(failing, { nowMs: STALE_MS_MAX })[1], "failed SERVFAIL");
  const half = served({ ...failing, failingFamily: 6 }, { nowMs: STALE_MS_MAX });
  assert.deepEqual(half, ["ok 60 [192.0.2.1,192.0.2.2]", "failed SERVFAIL"]);
});

test("regions without an answer use the default, and scope 0 stops further queries", () => {
  const regions = ["EU", "NA", "AS"].map((location) => ({ location }));
  const end = { ...END, by: { map: "world", regions } };
  const resolve = (facts: Partial<Found>) => {
    const asked: unknown[] = [];
    const find: Outside["find"] = (lookup) => {
      const { subnet } = lookup as HostLookup;
      asked.push(subnet);
      return subnet === "na" ? null : foundOf(BOTH, subnet ? facts : {});
    };
    const found = resolveAlias("A", end, world(find, { subnetsOf: () => ["eu", "na", null] }));
    return { asked, locations: found.answers.map((one) => one.location), note: found.notes.join() };
  };
  assert.deepEqual(resolve({}).locations, ["default", "EU"]);
  assert.match(resolve({}).note, /no public network in AS/);
  const { asked, locations, note } = resolve({ ignoresSubnet: true });
  assert.deepEqual([asked, locations], [[undefined, "eu"], ["default"]]);
  assert.match(note, /scope 0/);
});
