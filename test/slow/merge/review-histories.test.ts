// SPDX-License-Identifier: Apache-2.0
/** After any history of exports and changes by API, the review of a revision names what it ends, and nothing else. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { parseDocument } from "yaml";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until } from "../../support/daemon.ts";
import { ask, frame, openStream } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";

const SEEDS = process.env["SEEDS"]?.split(",").map(Number) ?? [1, 2, 6, 8, 23];
const ROUNDS = 12;
const ZONES = ["one.test", "two.test", "example.org"];
const LABELS = ["a", "b", "www"];
/** The server writes the merged rows a moment later. */
const SETTLE_MS = 400;

function anyCommand(pick): string {
  const [zone, label, own] = [pick(ZONES), pick(["a", "b"]), pick(ZONES.slice(0, 2))];
  return pick([
    `zone add ${own} --nameservers ns.invalid`,
    `zone add ${own} --nameservers ns.invalid --allow-transfer 127.0.0.1`,
    `zone remove ${own}`,
    `zone set ${own} --allow-transfer ${pick(["127.0.0.1", "127.0.0.2"])}`,
    `record set ${zone} ${label} A 192.0.2.7`,
    `record set ${zone} ${label} A 192.0.2.8`,
    `record remove ${zone} ${label} A`,
    `steer add www.${zone} policy=all`,
    `steer remove www.${zone}`,
  ]);
}

function editExport(site, folder: string, pick): string {
  const file = `${folder}/azimuth.yaml`;
  const config = parseDocument(readFileSync(site.path(file), "utf8"));
  const zone = pick(ZONES.filter((one) => config.hasIn(["zones", one])));
  const kind = pick(["zone", "record", "record", "unsteer", "steer", "allow", "deny"]);
  const set = (field: string, value) => config.setIn(["zones", zone, field], value);
  if (kind === "zone" && zone !== "example.org") config.deleteIn(["zones", zone]);
  if (kind === "unsteer") config.deleteIn(["zones", zone, "steer"]);
  if (kind === "steer") set("steer", { www: "all" });
  if (kind === "allow" || kind === "deny")
    set("allowTransfer", [kind === "allow" ? "127.0.0.1" : "127.0.0.2"]);
  if (kind === "record") {
    const path = `${folder}/${config.getIn(["zones", zone, "file"])}`;
    site.write(path, readFileSync(site.path(path), "utf8").replace(/^[ab][.\s].*\n/m, ""));
  }
  site.write(file, String(config));
  return `${kind} of ${zone}`;
}

/** What clients and secondaries get: `zone`, `transfer` and `name`, each with its name. */
async function served(server): Promise<string[]> {
  const all: string[] = [];
  for (const zone of ZONES) {
    if ((await ask(server, `${zone}.`, "SOA")).length === 0) continue;
    all.push(`zone ${zone}`);
    const stream = await openStream(server);
    stream.socket.write(frame({ name: `${zone}.`, type: "AXFR" }));
    if ((await stream.got(1))[0].rcode === Rcode.NOERROR) all.push(`transfer ${zone}`);
    stream.socket.destroy();
    for (const label of LABELS)
      if ((await ask(server, `${label}.${zone}.`)).length > 0) all.push(`name ${label}.${zone}`);
  }
  return all;
}

function named(text: string): string[] {
  const kinds = {
    zone: /no longer served/,
    transfer: /no longer allowed to 127.0.0.1|secondaries are refused/,
    name: /no records are left|get no (IPv4 )?address/,
  };
  return [...text.matchAll(/warning: (?:after this change, )?(.+?): (.*)$/gm)].flatMap(
    ([, names, what]) => {
      const kind = Object.keys(kinds).find((one) => kinds[one].test(what));
      return kind ? names.split(", ").map((one) => `${kind} ${one.replace(/\.$/, "")}`) : [];
    },
  );
}

for (const seed of SEEDS) {
  longTest(`the review of revisions equals the difference of answers, seed ${seed}`, async (t) => {
    const prng = createPrng(seed);
    const pick = (list) => list[nextRandom(prng) % list.length];
    const { cluster, site, verb, apply } = await createRecordCluster(t, { names: ["ns1"] }, []);
    const server = { host: "127.0.0.1", port: cluster.port("ns1") };
    const log: string[] = [];
    const run = async (line: string) => {
      const done = await verb("ns1", ...line.split(" "));
      if (done.code === 0) log.push(line);
      return done;
    };
    cluster.start("ns1");
    await cluster.until("ns1", ({ trouble }) => trouble === "");
    await apply("ns1", 1, "a A 192.0.2.7");
    await until("it takes changes", async () => (await run("endpoint reset web/b")).code === 0);
    const change = async (count: number) => {
      for (let i = 0; i < count; i += 1) await run(anyCommand(pick));
    };
    await run("zone add one.test --nameservers ns.invalid --allow-transfer 127.0.0.1");
    await run("record set one.test a A 192.0.2.7");
    let ends = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      await change(5);
      const { revision } = await cluster.ask("ns1", { kind: "fleet" });
      let line = `rollback ${1 + (nextRandom(prng) % revision)}`;
      if (pick([true, true, false])) {
        assert.equal((await run(`export ${round}`)).code, 0);
        log.push(`edit: ${editExport(site, `${round}`, pick)}`);
        await change(pick([0, 0, 2]));
        line = `apply ${round}/azimuth.yaml`;
      }
      const before = await served(server);
      const { code, out, err } = await run(`${line} --yes --force`);
      const story = `${log.join("\n")}\n${err}`;
      assert.equal(code, 0, `${story}${out}`);
      await pause(SETTLE_MS);
      const after = await served(server);
      // The end of a zone stands for all that it had.
      const counts = (one: string) =>
        one.startsWith("zone") || ZONES.some((z) => one.endsWith(z) && after.includes(`zone ${z}`));
      const ended = before.filter((one) => !after.includes(one) && counts(one));
      // This client learns nothing of transfers that were closed to it before.
      const isSeen = (one: string) =>
        !one.startsWith("transfer") || before.includes(one) || after.includes(one);
      const said = [...new Set(named(out + err))].filter((one) => counts(one) && isSeen(one));
      assert.deepEqual(said.sort(), ended.sort(), `${story}before: ${before}\nafter: ${after}`);
      ends += ended.length;
    }
    assert.ok(ends > 0, "this history ends nothing");
  });
}
