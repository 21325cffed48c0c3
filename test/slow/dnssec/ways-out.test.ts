// SPDX-License-Identifier: Apache-2.0
/** A DS that fits no key, and the ways out of each state of keys, on a real server. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync, rmSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { noSigner, signZone } from "../../support/dnssec/sign.ts";
import { startParent } from "../../support/dnssec/signed-site.ts";
import {
  quickZone,
  type SigningServer,
  startSigning,
} from "../../support/dnssec/signing-server.ts";
import { longTest } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";

const WRONG_DIGEST = "AB".repeat(32);

const becomes = (own: SigningServer, apex: string, condition: string) =>
  until(`${apex} is ${condition}`, async () => (await own.status(apex)).condition === condition);

test("an operator can recover from each key state", {
  skip: noSigner,
  concurrency: true,
}, async (t) => {
  const labels = ["typo", "back", "moved", "early", "undone"];
  const zones = Object.fromEntries(
    [...labels, "away"].map((one) => [`${one}.test`, { file: one, dnssec: "own" }]),
  );
  const files = Object.fromEntries([...labels, "away"].map((one) => [one, quickZone(1)]));
  const elsewhere = ["away", "gone", "empty"].map((one) => `${one} NS ns.invalid.`);
  const parent = quickZone(1, ...labels.map((one) => `${one} NS ns1`), ...elsewhere);
  const remotes = { other: { addresses: [(await startParent(t, [])).address] } };
  const sections = { remotes, zones: { ...zones, test: { file: "parent", dnssec: "own" } } };
  const own = await startSigning(t, sections, { ...files, parent });
  const { site, server } = own;
  const dsOf = (apex: string) => ask(server.v4, `${apex}.`, "DS");
  const setDs = (apex: string, data: readonly string[], ttl = 1) =>
    server.api(`/api/v1/zones/test/records/${apex}/DS`, "PUT", { ttl, data });
  const signElsewhere = (label: string): void => {
    const text = quickZone(900_000, "www A 192.0.2.9");
    site.write(label, signZone(site.path("bind"), `${label}.test.`, text, { nsec3: false }).text);
  };
  const addSigned = async (zone: string): Promise<void> => {
    await server.api("/api/v1/zones", "POST", {
      zone,
      text: quickZone(1),
      settings: { dnssec: "own" },
    });
    await own.reaches(zone, "awaiting-ds");
  };

  await Promise.all([
    t.test("a mistyped DS is critical until it is corrected", async () => {
      await own.reaches("typo.test", "secure");
      const right = await dsOf("typo.test");
      await setDs("typo.test", [right[0]!.replace(/\w+$/, WRONG_DIGEST)]);
      await becomes(own, "typo.test", "bogus");
      await until(
        "it is counted",
        async () => (await server.metrics()).get('azimuth_dnssec_zones{condition="bogus"}') === 1,
      );
      const { code, out } = await runVerb(site, "dnssec", "status");
      assert.equal(code, 1);
      assert.match(out, /typo.test.: validators reject .* wrong digest/);
      assert.match((await server.api("/readyz")).text, /DS matches none/);
      await setDs("typo.test", right);
      await becomes(own, "typo.test", "ok");
    }),

    t.test("the parent follows a rollover and its abort, and keeps the DS of others", async () => {
      await own.reaches("back.test", "secure");
      const before = [...(await dsOf("back.test")), `1 13 2 ${WRONG_DIGEST}`];
      // With this TTL the rollover cannot end meanwhile.
      await setDs("back.test", before, 3600);
      const served = (await dsOf("back.test")).toSorted();
      await own.run("dnssec roll back.test ksk");
      await until(
        "the DS is replaced",
        async () => !(await dsOf("back.test")).includes(before[0]!),
      );
      await own.run("dnssec abort back.test");
      await until(
        "it is back",
        async () => `${(await dsOf("back.test")).toSorted()}` === `${served}`,
      );
      await own.verified("back.test");
    }),

    t.test("a zone is handed over when it has the version of the other signer", async () => {
      await own.reaches("moved.test", "secure");
      const ds = await dsOf("moved.test");
      assert.equal((await runVerb(site, "dnssec", "forget", "moved.test")).code, 1);
      signElsewhere("moved");
      await becomes(own, "moved.test", "failing");
      await own.run("dnssec forget moved.test");
      await own.serves("moved.test", "www.moved.test", "192.0.2.9");
      await becomes(own, "moved.test", "ok");
      assert.deepEqual([await dsOf("moved.test"), await own.serial("moved.test")], [ds, 900_000]);
    }),

    t.test(
      "a zone that is handed over early keeps its signatures until that version arrives",
      async () => {
        await own.reaches("early.test", "secure");
        await own.run("dnssec forget early.test --force");
        await becomes(own, "early.test", "failing");
        await own.secure("early.test");
        signElsewhere("early");
        await own.serves("early.test", "www.early.test", "192.0.2.9");
      },
    ),

    t.test(
      "a forgotten zone without a DS is signed anew, and a former DS is replaced",
      async () => {
        await own.reaches("undone.test", "secure");
        const former = await dsOf("undone.test");
        await own.run("dnssec forget undone.test --force");
        await server.api("/api/v1/zones/test/records/undone.test/DS", "DELETE");
        await own.run("dnssec confirm no-ds undone.test");
        await own.reaches("undone.test", "secure");
        const right = await dsOf("undone.test");
        await setDs("undone.test", former, 5);
        await until("it is repaired", async () => `${await dsOf("undone.test")}` === `${right}`);
      },
    ),

    t.test("a removed zone whose keys are forgotten comes back without them", async () => {
      await addSigned("gone.test");
      await server.api("/api/v1/zones/gone.test", "DELETE");
      await own.run("dnssec forget gone.test");
      await server.api("/api/v1/zones", "POST", { zone: "gone.test", text: quickZone(1) });
      assert.ok(await own.serial("gone.test"));
      assert.deepEqual(await own.keys("gone.test"), []);
    }),

    t.test("unsigning completes for a zone without data", async () => {
      await addSigned("empty.test");
      await server.api("/api/v1/zones/empty.test", "DELETE");
      const settings = { primaries: ["other"], dnssec: "off" };
      await server.api("/api/v1/zones", "POST", { zone: "empty.test", settings });
      await own.reaches("empty.test", "unsigning");
      await own.run("dnssec confirm no-ds empty.test --ttl 1");
      await own.reaches("empty.test", "off");
    }),
  ]);
  await own.reaches("away.test", "awaiting-ds");
  assert.deepEqual(await dsOf("away.test"), [], "it is delegated to other servers");
  await own.verified("test");

  await t.test("without its signed version, a zone that was handed over fails", async () => {
    await own.run("dnssec forget undone.test --force");
    await own.restart(() => rmSync(site.path("state/table.azimuth")));
    await own.serial("test");
    assert.equal((await own.ask("undone.test", "SOA")).rcode, "SERVFAIL");
    signElsewhere("undone");
    await own.serves("undone.test", "www.undone.test", "192.0.2.9");
  });
});

test("keys missing from a backup are reported, and the parent is queried right after the restore", async (t) => {
  const parent = await startParent(t, ["a"]);
  const rare = {
    parents: [parent.address],
    parentCheckSecs: 86_400,
    marginSecs: 0,
    dnskeyTtlSecs: 1,
  };
  const sections = { signing: { rare }, zones: { "a.test": { file: "zone", dnssec: "rare" } } };
  const own = await startSigning(t, sections, { zone: quickZone(1) });
  await own.reaches("a.test", "awaiting-ds");
  await own.run("backup saved.tar");
  const madeAt = Date.now();
  assert.deepEqual((await own.status("a.test")).notes, []);
  await until("the backup is of an earlier second", () => Date.now() > madeAt + 1100);
  assert.match(await own.run("dnssec roll a.test ksk"), /is newer than the backup/);
  await own.restart(async () => {
    await parent.setDs(`a DS 1 13 2 ${WRONG_DIGEST}`);
    rmSync(own.site.path("state"), { recursive: true });
    await own.run("restore saved.tar");
  });
  await becomes(own, "a.test", "bogus");
});

longTest("a parent that was silent is soon asked again", async (t) => {
  const parent = await startParent(t, ["a"]);
  const between = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => between.close());
  await once(between, "listening");
  const parents = [`127.0.0.1:${between.address().port}`];
  const rare = { parents, parentCheckSecs: 86_400, marginSecs: 0, dnskeyTtlSecs: 1 };
  const sections = { signing: { rare }, zones: { "a.test": { file: "zone", dnssec: "rare" } } };
  const own = await startSigning(t, sections, { zone: quickZone(1) });
  await own.run("dnssec confirm no-ds a.test");
  await own.reaches("a.test", "awaiting-ds");
  await own.run("backup saved.tar");
  await pause(1100);
  let asked: Promise<unknown>;
  await own.restart(async () => {
    await parent.setDs(`a DS 1 13 2 ${WRONG_DIGEST}`);
    rmSync(own.site.path("state"), { recursive: true });
    await own.run("restore saved.tar");
    asked = once(between, "message");
  });
  await asked;
  // By then it has given up.
  await pause(5000);
  const parentPort = Number(parent.address.split(":")[1]);
  const askers = new Map<number, number>();
  between.on("message", (packet, { port }) => {
    const id = packet.readUint16BE(0);
    if (port !== parentPort) askers.set(id, port);
    between.send(packet, port === parentPort ? askers.get(id) : parentPort, "127.0.0.1");
  });
  await becomes(own, "a.test", "bogus");
});

test("with keepRemovedDays a removed zone loses its keys, and others keep theirs", async (t) => {
  const node = { signing: { keepRemovedDays: 1 / 86_400 } };
  const zones = { test: { file: "parent" } };
  const own = await startSigning(t, { node, zones }, { parent: quickZone(1) });
  const addSigned = async (zone: string) => {
    const settings = { dnssec: "own" };
    await own.server.api("/api/v1/zones", "POST", { zone, text: quickZone(1), settings });
    await own.reaches(zone, "awaiting-ds");
    return own.keys(zone);
  };
  const [former] = await Promise.all(["gone.test", "kept.test"].map(addSigned));

  await own.server.api("/api/v1/zones/gone.test", "DELETE");
  await until(
    "its files are gone",
    () => `${readdirSync(own.site.path("state/dnssec"))}` === "kept.test",
  );
  await until(
    "its row is gone",
    async () => (await runVerb(own.site, "dnssec", "forget", "gone.test")).code === 1,
  );

  assert.notDeepEqual(await addSigned("gone.test"), former);
  await own.secure("gone.test");
  await own.secure("kept.test");
});
