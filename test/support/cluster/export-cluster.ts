// SPDX-License-Identifier: Apache-2.0
/** A cluster with a follower for the tests of exports, and the commands that they use. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parseDocument } from "yaml";
import { until, untilPasses } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import { makeSubscriber } from "./follow.ts";
import { createRecordCluster } from "./record-cluster.ts";

export const SHOP = "exported-zones/shop.example.org.zone";
/** The server writes the merged rows a moment later, which must change nothing either. */
const SETTLE_MS = 400;
export const ip = (last: number): string => `192.0.2.${last}`;
export const endpoint = (last: number) => ({ pop: "fra", v4: ip(last) });

/** By name below example.org: the last octets of its addresses. */
type Answers = Readonly<Record<string, string>>;

/** `isAlone`: one voter and no follower, which takes less time. */
export async function createWorld(
  t: TestContext,
  { isAlone = false, node = [] as string[], api = "off" } = {},
) {
  const [names, followers] = isAlone ? [["one"], []] : [["one", "two"], ["edge"]];
  const servers = [...names, ...followers];
  const world = await createRecordCluster(
    t,
    { names, more: () => node, api: () => api },
    followers,
  );
  const { cluster, site } = world;
  const isWhole = () =>
    cluster.until("one", (f) => !f.trouble && (f.subscribers?.length ?? 0) === followers.length);
  const run = async (...lines: string[]): Promise<string> => {
    let text = "";
    for (const line of lines) {
      // These tests are about the merge, so they also apply exports that are outdated.
      const base = line.startsWith("apply ") ? ["--base", (await run("revision")).trim()] : [];
      const { code, out, err } = await world.verb(names.at(-1), ...line.split(" "), ...base);
      text = out + err;
      assert.equal(code, 0, `${line}: ${text}`);
    }
    return text;
  };
  const takesChanges = () => untilPasses("changes are taken", () => run("endpoint reset web/b"));
  const answersOf = async (name: string, labels: readonly string[]): Promise<Answers> => {
    const server = { host: "127.0.0.1", port: cluster.port(name) };
    const entries = labels.map(async (label) => {
      const addresses = await ask(server, `${label}.example.org.`);
      return [label, addresses.map((one) => one.split(".")[3]).join()];
    });
    return Object.fromEntries(await Promise.all(entries));
  };
  const serve = async (answers: Answers): Promise<void> => {
    await untilPasses("all have the revision", () => run("fleet"));
    await pause(SETTLE_MS);
    const served = await Promise.all(servers.map((one) => answersOf(one, Object.keys(answers))));
    assert.deepEqual(
      served,
      servers.map(() => answers),
    );
  };
  const wanted: Record<string, string> = {};
  for (const name of followers) makeSubscriber(cluster, name, { follow: names });
  for (const name of servers) cluster.start(name);
  await isWhole();
  await world.apply("one", 1, `old A ${ip(9)}`, `file A ${ip(9)}`);
  await takesChanges();
  return {
    ...world,
    run,
    serve,
    /** After these commands all servers answer as before, but for `changes`. */
    async step(lines: readonly string[], changes: Answers = {}): Promise<void> {
      await run(...lines);
      await serve(Object.assign(wanted, changes));
    },
    async restart(): Promise<void> {
      await Promise.all(servers.map((name) => cluster.end(name, "SIGTERM")));
      for (const name of servers) cluster.start(name);
      await isWhole();
      await takesChanges();
      for (const name of servers) await until(`${name} answers`, () => world.serialAt(name));
    },
    /** Sets these addresses in an exported zone file; 0 removes the record. */
    editZone(path: string, addresses: Readonly<Record<string, number>>): void {
      let text = readFileSync(site.path(path), "utf8");
      for (const [label, last] of Object.entries(addresses)) {
        text = text.replace(new RegExp(`^${label}[.\\s].*\n`, "m"), "");
        if (last > 0) text += `${label} 60 A ${ip(last)}\n`;
      }
      site.write(path, text);
    },
    /** Sets values by their paths in an exported configuration; null removes one. */
    editConfig(folder: string, values: Readonly<Record<string, unknown>>): void {
      const config = parseDocument(readFileSync(site.path(`${folder}/azimuth.yaml`), "utf8"));
      for (const [path, value] of Object.entries(values)) {
        if (value === null) assert.ok(config.deleteIn(path.split(" ")), path);
        else config.setIn(path.split(" "), value);
      }
      site.write(`${folder}/azimuth.yaml`, String(config));
    },
  };
}

export const set = (label: string, last: number, apex = "example.org") =>
  `record set ${apex} ${label} A ${ip(last)} --ttl 60`;
export const remove = (label: string, apex = "example.org") => `record remove ${apex} ${label} A`;
export const addZone = (label: string) => `zone add ${label}.example.org --nameservers ns.invalid`;
export const apply = (folder: string) => `apply ${folder}/azimuth.yaml --yes`;
export const rollback = (revision: number) => `rollback ${revision} --yes`;
export const addSteered = (id: string, last: number) => [
  `pool add ${id} endpoints.a.pop=fra endpoints.a.v4=${ip(last)}`,
  `policy add ${id} pool=${id} answers=2`,
  `steer add ${id}.example.org policy=${id}`,
];
export const removeSteered = (id: string) => [
  `steer remove ${id}.example.org`,
  `policy remove ${id}`,
  `pool remove ${id}`,
];

/** Exports to `out`; then changes and deletes things of each kind, and makes a zone anew. */
export async function changeAroundExport(t: TestContext, { isAlone = false } = {}) {
  const world = await createWorld(t, { isAlone });
  const shop = "shop.example.org";
  await world.run(set("changed", 10), set("deleted", 11), set("same", 12), remove("old"));
  await world.run(...addSteered("img", 20), ...addSteered("video", 21), set("spare", 15));
  await world.run("steer add cdn.example.org policy=img");
  await world.run(addZone("shop"), set("a", 30, shop), set("b", 31, shop), set("c", 32, shop));
  for (const label of ["gone", "anew", "spare"])
    await world.run(addZone(label), set("a", 40, `${label}.example.org`));
  await world.run(`endpoint set web/a v4=${ip(3)}`, "export out");
  await world.run(set("changed", 13), remove("deleted"), set("old", 14), remove("file"));
  await world.run(`endpoint set img/a v4=${ip(22)}`, ...removeSteered("video"));
  await world.run(set("a", 33, shop), remove("b", shop), "endpoint remove web/a");
  await world.run("zone remove gone.example.org", "zone remove anew.example.org");
  await world.step([addZone("anew"), set("b", 41, "anew.example.org")], {
    ...{ changed: "13", deleted: "", same: "12", old: "14", file: "" },
    ...{ www: "2", img: "22", video: "", "a.shop": "33", "b.shop": "", "c.shop": "32" },
    ...{ "a.gone": "", "a.anew": "", "b.anew": "41" },
  });
  return world;
}
