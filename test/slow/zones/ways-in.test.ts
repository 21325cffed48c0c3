// SPDX-License-Identifier: Apache-2.0
/**
 * Each finding about zones is sent through each way in. A way must give the words of `azimuth check`, refuse an
 * error and accept a warning, unless OTHER_ANSWERS lists another answer.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type FaultKey, faults } from "../../../src/base/common/faults.ts";
import { ask } from "../../support/daemon-client.ts";
import { isLong } from "../../support/long.ts";
import {
  BATCH_SIZE,
  listTexts,
  listWays,
  makeZone,
  type Outcome,
  openWorld,
  type World,
} from "../../support/zones/ways-in.ts";
import { CASES, type FindingCase, OTHER_ANSWERS } from "../../support/zones/zone-findings.ts";

interface Case extends FindingCase {
  readonly key: FaultKey;
  readonly label: string;
}

const cases = Object.entries(CASES).flatMap(([key, found], i): Case[] =>
  typeof found === "string" ? [] : [{ ...found, key: key as FaultKey, label: `c${100 + i}` }],
);

/** Without what differs between the ways: their label in the name of the zone, and places in files. */
const normalize = (text: string): string =>
  text.replace(/\.w\d\d\.example/g, "").replace(/ at (line |\S*:)\d+/g, "");

test("each zone finding has a test case", () => {
  const keys = Object.keys(faults).filter((key) => /^(ZONE|DNSSEC)_/.test(key));
  assert.deepEqual(Object.keys(CASES).sort(), keys.sort());
});

test("every way of loading zone data gives the same findings as check", async (t) => {
  const world = await openWorld(t);
  const details = await checkCases(world);

  await t.test("apply", async () => {
    const { isAccepted, text } = await world.run("apply");
    assert.equal(isAccepted, false);
    assert.deepEqual(
      cases.filter(({ key }) => !normalize(text).includes(details.get(key)!)).map(({ key }) => key),
      [],
    );
  });

  await t.test("an import from another server reports every finding", async () => {
    // The import writes the default TTL of NSD into a file that has none.
    const isMended = ({ key }: Case) => key === "ZONE_NO_TTL" || key === "ZONE_TTL_UNSET";
    const plain = cases.filter((found) => found.settings === undefined && !isMended(found));
    const zones = plain.map((found) => makeZone(`${found.label}.w00`, found));
    const entries = zones.map(
      ({ apex, file }) => `zone:\n  name: ${apex}\n  zonefile: ${world.site.path(file)}\n`,
    );
    world.site.write("nsd.conf", entries.join(""));

    const { text } = await world.run("import", "nsd", "nsd.conf");
    const unreported = plain.filter(({ key }) => !normalize(text).includes(details.get(key)!));
    // The import drops a stray record, and names it in place of the finding.
    const isDropped = ({ label }: Case) =>
      new RegExp(`\\b${label}\\.w00\\.example\\. .* is left out: `).test(text);
    assert.deepEqual(
      unreported.filter((found) => !isDropped(found)).map(({ key }) => key),
      [],
    );
  });

  // The short form takes one way of each kind.
  const ways = (await listWays(t, world)).filter(
    (way, _, all) => isLong || way === all.find(({ kind }) => kind === way.kind),
  );
  const sent = [];
  for (const [i, way] of ways.entries()) {
    const carried = cases.filter(
      ({ key, ways }) => (ways?.includes(way.kind) ?? true) && !way.cannotCarry?.includes(key),
    );
    const toZone = (found: Case) => makeZone(`${found.label}.w${10 + i}`, found);
    await world.serveEmpty(way.needsZone ? carried.map(toZone) : []);

    for (const batch of splitIntoBatches(carried)) {
      const zones = batch.map(toZone);
      const outcomes = await Promise.all(zones.map((zone) => way.send(zone, zones)));
      for (const [j, outcome] of outcomes.entries())
        sent.push({ way, found: batch[j]!, apex: zones[j]!.apex, outcome });
    }
  }

  await t.test("an ALIAS that leaves its name with addresses is only a warning", () =>
    addIdleAlias(world),
  );
  await t.test("the findings cover a signed zone that lacks the delegation of its child", () =>
    removeDelegation(world),
  );

  // The log is complete only when the server has ended.
  world.server.child.kill("SIGTERM");
  await world.server.ended;
  const log = world.server.stderr().split("\n");

  for (const [way, results] of Map.groupBy(sent, ({ way }) => way)) {
    await t.test(way.name, () => {
      const differences = results.flatMap(({ found: { key }, apex, outcome }) => {
        const answer = describeOutcome(
          outcome,
          log.filter((line) => line.includes(apex)),
        );
        const isAsCheck =
          answer.includes(details.get(key)!) &&
          outcome.isAccepted === (faults[key].severity === "warning");
        if (isAsCheck || OTHER_ANSWERS[key]?.[way.kind]?.test(answer)) return [];
        return `${key}: "${details.get(key)}", but ${answer.slice(0, 1000)}`;
      });
      assert.deepEqual(differences, []);
    });
  }
});

/** A flood of findings would push those of other zones out of a reply. */
function* splitIntoBatches(all: readonly Case[]): Generator<Case[]> {
  const groups = Map.groupBy(all, ({ key, lines }) =>
    lines.length > 1000 ? key : faults[key].severity,
  );
  for (const group of groups.values()) while (group.length > 0) yield group.splice(0, BATCH_SIZE);
}

/** What `check` says of each case. */
async function checkCases({ writeFiles, run }: World): Promise<Map<FaultKey, string>> {
  writeFiles(cases.map((found) => makeZone(`${found.label}.w00`, found)));
  const report = JSON.parse((await run("check", "--json")).text) as {
    faults: { code: string; file: string; detail: string }[];
  };

  const details = new Map<FaultKey, string>();
  for (const { key, label } of cases) {
    const finding = report.faults.find(
      ({ code, file }) => code === key && file.includes(`${label}.w00`),
    );
    if (finding) details.set(key, normalize(finding.detail));
  }
  assert.deepEqual(
    [...details.keys()],
    cases.map(({ key }) => key),
  );
  return details;
}

function describeOutcome({ isAccepted, text, isLogged }: Outcome, log: readonly string[]): string {
  const logged = isLogged ? log.flatMap((line) => listTexts(JSON.parse(line))) : [];
  return normalize([isAccepted ? "accepted" : "refused", text, ...logged].join(" "));
}

async function addIdleAlias({ api, run, server }: World): Promise<void> {
  const lines = ["www ALIAS a", "www A 192.0.2.1", "old TYPE65401 a", "old TYPE65401 b"];
  const { apex, octets } = makeZone("idle", { lines });
  const { body } = await api("/zones", { zone: apex, text: octets.toString() });
  assert.deepEqual(body.warnings, [
    "line 4: www.idle.example. ALIAS conflicts with A",
    "line 6: old.idle.example. ALIAS has several targets",
  ]);

  // The store does not know how a type was written, and must take its own records back.
  assert.ok((await run("zone", "remove", apex)).isAccepted);
  const undone = await run("undo", "--yes");
  assert.ok(undone.isAccepted, undone.text);
  assert.deepEqual(await ask(server.v4, `www.${apex}`), ["192.0.2.1"]);
}

async function removeDelegation({ run }: World): Promise<void> {
  const warning = /sub\.parent\.example\.: validators reject it until its signed parent/;
  const add = (...args: string[]) => run("zone", "add", ...args, "--nameservers", "ns.invalid");

  await add("sub.parent.example", "--allow-query", "10.0.0.0/8");
  assert.match((await add("parent.example", "--dnssec", "on")).text, warning);

  const delegation = ["parent.example", "sub", "NS"];
  assert.doesNotMatch((await run("record", "set", ...delegation, "ns.invalid.")).text, warning);
  assert.match((await run("record", "remove", ...delegation)).text, warning);
}
