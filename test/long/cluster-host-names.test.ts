// SPDX-License-Identifier: Apache-2.0
/** Servers of a cluster that know each other by host names, whose addresses come late and change. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { makeSubscriber, untilFollowing } from "../support/cluster/follow.ts";
import { changeFiles, createCluster, isWhole } from "../support/cluster.ts";
import { createSite, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { netnsReason } from "../support/netns.ts";
import { runVerb } from "../support/verbs.ts";

const NAMES = ["ns1", "ns2", "ns3", "relay", "edge"];

test("host names are resolved for each connection", { skip: netnsReason() }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-names-"));
  writeFileSync(join(folder, "nsswitch.conf"), "hosts: files\n");
  writeFileSync(join(folder, "hosts"), "");
  const mounts = ["hosts", "nsswitch.conf"].map((one) => `mount -B ${folder}/${one} /etc/${one}`);
  const script = `${mounts.join(" && ")} && exec "$@"`;
  const inside = (_: string, command: readonly string[]) =>
    ["unshare", "--mount", "sh", "-c", script, "sh", ...command] as const;
  const options = { folder, names: NAMES.slice(0, 2), profile: "wan", inside } as const;
  const cluster = await createCluster(options, NAMES.slice(2));
  t.after(() => cluster.endAll());
  makeSubscriber(cluster, "relay", { follow: ["ns2"], isRelay: true });
  makeSubscriber(cluster, "edge", { follow: ["ns2"], relays: ["relay"] });
  const edit = (name: string, change: (text: string) => string): void =>
    writeFileSync(cluster.config(name), change(readFileSync(cluster.config(name), "utf8")));
  const named = (name: string) => cluster.address(name).replace("127.0.0.1", `${name}.test`);
  const listenAt = (address: string) => (text: string) =>
    text.replace(/ {2}cluster:\n( {4}listen.*\n)?/, `  cluster:\n    listen: "${address}"\n`);
  for (const name of NAMES) {
    edit(name, (text) =>
      text.replaceAll(/(\w+): "127\.0\.0\.1:(\d+)"(?=,| })/g, '$1: "$1.test:$2"'),
    );
    if (name.startsWith("ns")) edit(name, listenAt(cluster.address(name)));
    cluster.start(name);
  }
  const publish = (ns2: string): void => {
    const lines = NAMES.map((name) => `${name === "ns2" ? ns2 : "127.0.0.1"} ${name}.test\n`);
    writeFileSync(join(folder, "hosts"), lines.join(""));
  };
  const change = async (base: number): Promise<void> => {
    const zone = zoneText(base + 1, `www A 192.0.2.${base + 1}`);
    const files = { "azimuth.yaml": "zones: { a.example: { file: zone } }\n", zone };
    await changeFiles(cluster, "ns1", base, files);
    for (const name of NAMES) {
      const at = { host: "127.0.0.1", port: cluster.port(name) };
      const wanted = `192.0.2.${base + 1}`;
      await until(`${name} serves it`, async () => (await ask(at, "www.a.example"))[0] === wanted);
    }
  };

  await cluster.until("ns1", ({ trouble }) => trouble.includes("does not reach ns2"));
  publish("127.0.0.1");
  await cluster.until("ns1", isWhole);
  const words = ["fleet", "add", "ns3", named("ns3"), "-c", cluster.config("ns1")];
  const added = await runVerb(createSite(t, {}), ...words);
  assert.equal(added.code, 0, added.err);
  const { members } = await cluster.until("ns1", (one) => isWhole(one) && one.members.length === 3);
  assert.deepEqual(
    members.map(({ address }) => address),
    NAMES.slice(0, 3).map(named),
  );
  await change(0);
  await untilFollowing(cluster, "edge", ({ server }) => server === "relay");

  await cluster.end("ns2", "SIGTERM");
  await cluster.until("ns1", (one) => !isWhole(one));
  edit("ns2", listenAt(cluster.address("ns2").replace("127.0.0.1", "127.0.0.2")));
  publish("127.0.0.2");
  cluster.start("ns2");
  await cluster.until("ns1", isWhole);
  await change(1);
});
