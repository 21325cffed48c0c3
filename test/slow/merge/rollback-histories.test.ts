// SPDX-License-Identifier: Apache-2.0
/** A rollback, backward or forward, takes back the edits of files and nothing else. Each item has a history of its own. */
import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { parseDocument } from "yaml";
import { endpoint, ip } from "../../support/cluster/export-cluster.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { createMergeModel } from "../../support/merge-model.ts";
import { createPrng, nextRandom } from "../../support/prng.ts";

const SEEDS = process.env["SEEDS"]?.split(",").map(Number) ?? [1, 2, 3, 4, 5, 6];
const ROUNDS = 14;
const NUMBERS = [1, 2, 3, 4, 5, 6, 7, 8];
/** The server writes the merged rows a moment later, which must change nothing. */
const SETTLE_MS = 400;

const numberIn = (value): number =>
  Number(/192\.0\.2\.(\d+)/.exec(JSON.stringify(value))?.[1] ?? 0);
const put = (config, path, value) => (value ? config.setIn(path, value) : config.deleteIn(path));

const record = (apex: string) => ({
  command: (id, to) =>
    to ? `record set ${apex} ${id} A ${ip(to)} --ttl 60` : `record remove ${apex} ${id} A`,
  edit({ site, folder, config }, id, to) {
    if (!config.hasIn(["zones", apex])) return false;
    const path = `${folder}/${config.getIn(["zones", apex, "file"])}`;
    const rest = readFileSync(site.path(path), "utf8").replace(RegExp(`^${id}[.\\s].*\n`, "m"), "");
    site.write(path, to ? `${rest}${id} 60 A ${ip(to)}\n` : rest);
  },
  read: ({ server }, id) => ask(server, `${id}.${apex}.`),
});

/** `edit` gives false if it cannot be made. */
const KINDS = {
  host: record("example.org"),
  shop: record("api.test"),
  machine: {
    command: (id, to, from) =>
      to
        ? `endpoint ${from ? "set" : "add"} spare/${id} pop=fra v4=${ip(to)}`
        : `endpoint remove spare/${id}`,
    edit: ({ config }, id, to) =>
      void put(config, ["pools", "spare", "endpoints", id], to && endpoint(to)),
    read: async ({ run }, id) => (await run(`endpoint show spare/${id}`)).out,
  },
  group: {
    command(id, to, from) {
      if (to === 0) return `pool remove ${id}`;
      if (from > 0) return `endpoint set ${id}/a v4=${ip(to)}`;
      return `pool add ${id} endpoints.a.pop=fra endpoints.a.v4=${ip(to)}`;
    },
    edit: ({ config }, id, to) =>
      void put(config, ["pools", id], to && { endpoints: { a: endpoint(to) } }),
    async read({ run }, id) {
      const { code, out } = await run(`pool show ${id}`);
      return code === 0 && (numberIn(out) ? out : ip(255));
    },
  },
  name: {
    command: (id, to, from) =>
      to
        ? `steer ${from ? "set" : "add"} ${id}.example.org policy=to${to}`
        : `steer remove ${id}.example.org`,
    edit: ({ config }, id, to) =>
      void put(config, ["zones", "example.org", "steer", id], to && `to${to}`),
    read: ({ server }, id) => ask(server, `${id}.example.org.`),
  },
  customer: {
    command(id, to, from) {
      if (to === 0) return `zone remove ${id}.test`;
      const start = from ? `set ${id}.test` : `add ${id}.test --nameservers ns.invalid`;
      return `zone ${start} --allow-transfer ${ip(to)}`;
    },
    edit({ config }, id, to) {
      if (!config.hasIn(["zones", `${id}.test`])) return false;
      put(config, ["zones", `${id}.test`, ...(to ? ["allowTransfer"] : [])], to && [ip(to)]);
    },
    async read({ server, run }, id) {
      const isServed = (await ask(server, `${id}.test.`, "SOA")).length > 0;
      return isServed && (await run(`zone settings ${id}.test`)).out;
    },
  },
};
const ITEMS = Object.keys(KINDS).flatMap((kind) => NUMBERS.map((number) => kind + number));
const kindOf = (item: string) => KINDS[item.slice(0, -1)];

const FIRST = { host1: 1, host2: 1, host3: 1, machine1: 1, machine2: 1, group1: 1, name1: 1 };
const each = (make) => Object.fromEntries(NUMBERS.map((one) => [`to${one}`, make(one)]));
const SECTIONS = {
  pools: {
    ...each((one) => ({ endpoints: { a: endpoint(one) } })),
    spare: { endpoints: { kept: endpoint(99), machine1: endpoint(1), machine2: endpoint(1) } },
    group1: { endpoints: { a: endpoint(1) } },
  },
  policies: each((one) => ({ pool: `to${one}` })),
  zones: { "example.org": { file: "zone", steer: { www: "to1", name1: "to1" } } },
};

async function startWorld(t) {
  const world = await createRecordCluster(t, { names: ["ns1"] }, [], SECTIONS);
  const { cluster, site } = world;
  const run = (line: string) => world.verb("ns1", ...line.split(" "));
  cluster.start("ns1");
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await world.apply("ns1", 1, ...[1, 2, 3].map((one) => `host${one} 60 A ${ip(1)}`));
  await until("it takes changes", async () => (await run("endpoint reset spare/kept")).code === 0);
  await run("zone add api.test --nameservers ns.invalid");
  for (const name of ["azimuth.yaml", "zone"]) cpSync(site.path(name), site.path(`0/${name}`));
  const server = { host: "127.0.0.1", port: cluster.port("ns1") };
  const read = async (items: readonly string[]) => {
    const context = { run, server };
    const found = {};
    for (const item of items) found[item] = numberIn(await kindOf(item).read(context, item));
    return found;
  };
  const revision = async () => (await cluster.ask("ns1", { kind: "fleet" })).revision;
  return { site, run, read, revision };
}

const configIn = (site, folder) =>
  parseDocument(readFileSync(site.path(`${folder}/azimuth.yaml`), "utf8"));

for (const seed of SEEDS) {
  longTest(
    `rollbacks between edited exports revert only the file edits, seed ${seed}`,
    async (t) => {
      const prng = createPrng(seed);
      const pick = (list) => list[nextRandom(prng) % list.length];
      const { site, run, read, revision } = await startWorld(t);
      const values = Object.fromEntries(ITEMS.map((item) => [item, FIRST[item] ?? 0]));
      const revisions = [{ values, seen: 0, folder: "0", number: 1 }];
      const model = createMergeModel(revisions[0], (item) => kindOf(item) === KINDS.customer);
      const log: [item: string, text: string][] = [];
      const some = (share: number) =>
        Object.keys(model.served).filter(() => nextRandom(prng) % 100 < share);
      const other = (from) => pick([0, 0, 0, 0, 0, ...NUMBERS].filter((one) => one !== from));
      const faults: string[] = [];
      const object = (item: string, what: string) => {
        const story = log.flatMap(([one, text]) => ([item, ""].includes(one) ? text : []));
        faults.push(`${item} (${values[item]}) ${what}: ${story.join(", ")}`);
        delete model.served[item];
      };
      const change = async (items: readonly string[], note = model.change, staged = {}) => {
        for (const item of items) {
          if (!(item in model.served)) continue;
          const from = model.served[item];
          const isCopied = (staged[item] ?? from) !== from && pick([true, false]);
          const to = isCopied ? staged[item] : other(from);
          const { code, out, err } = await run(`${kindOf(item).command(item, to, from)} --force`);
          log.push([item, `API ${to}`]);
          if (code === 0) note(item, to, out + err);
          else object(item, err);
        }
      };
      const edit = (files, folder: string) => {
        const [config, edited] = [configIn(site, folder), { ...files.values }];
        for (const item of some(folder === "1" ? 40 : 12)) {
          const to = other(edited[item]);
          if (kindOf(item).edit({ site, folder, config }, item, to) === false) continue;
          edited[item] = to;
          log.push([item, `edit ${to}`]);
        }
        // Only a change of the steering is rolled out in stages.
        config.setIn(["policies", "to1", "ttlSecs"], 100 + Number(folder));
        site.write(`${folder}/azimuth.yaml`, String(config));
        return { ...files, values: edited, folder };
      };
      let inForce = revisions[0];
      for (let round = 1; round <= ROUNDS; round += 1) {
        await change(some(round === 1 ? 70 : 8).flatMap((one) => pick([one, one, [one, one]])));
        const step = round === 1 ? "export" : pick(["export", "edit", "roll", "roll", "roll"]);
        let files = pick([revisions[0], ...revisions].filter((one) => one !== inForce));
        if (step === "export") {
          log.push(["", `export ${round}`]);
          assert.equal((await run(`export ${round}`)).code, 0);
          files = edit(model.export(), `${round}`);
          await change(some(pick([0, 10])));
        } else if (step === "edit") {
          // The files in force, or an export that was rolled back.
          const from = pick(revisions.filter((one) => one === inForce || one.seen > inForce.seen));
          log.push(["", `copy ${from.folder}`]);
          cpSync(site.path(from.folder), site.path(`${round}`), { recursive: true });
          files = edit(from, `${round}`);
        }
        const way = step === "roll" ? "roll" : pick(["apply", "stage"]);
        log.push(["", `${way} ${files.folder}`]);
        const apply = `apply ${round}/azimuth.yaml --base ${await revision()}`;
        const line = way === "roll" ? `rollback ${files.number}` : apply;
        const stages = way === "stage" ? " --staged --stages 50" : "";
        const { code, out, err } = await run(`${line}${stages} --yes --force`);
        assert.equal(code, 0, out + err);
        const during = new Map<string, { to: number; wins: boolean }>();
        if (way === "stage") {
          const differing = some(50).filter((one) => files.values[one] !== model.served[one]);
          await change(
            [...new Set([...differing, ...some(8)])],
            (item, to, reply) =>
              during.set(item, { to, wins: !reply.includes("lasts only until") }),
            files.values,
          );
          log.push(["", "promote"]);
          const promoted = await run("rollout promote --to 100");
          assert.equal(promoted.code, 0, promoted.out + promoted.err);
          const lost = `${promoted.err.match(/the files override .*/g)}`;
          for (const [item, { wins }] of during)
            if (wins && lost.includes(item)) object(item, `wins, but "${lost}"`);
        }
        if (step !== "roll") revisions.push(Object.assign(files, { number: await revision() }));
        inForce = files;
        const before = { ...model.served };
        const conflicts = model.bring(files, step === "roll");
        const overridden = /^The files override.*\n( {2}.*\n)*/m.exec(out + err)?.[0] ?? "";
        const said = overridden + (out + err).match(/^.*(no longer served|needs it).*$/gm);
        for (const [item, value] of Object.entries(await read(Object.keys(conflicts))))
          if (value !== conflicts[item] && !during.has(item) && !said.includes(item))
            object(item, "loses a change without a warning");
        for (const item of Object.keys(model.served))
          if (overridden.includes(item))
            object(item, `has no conflict, but "${overridden.match(`.*${item}.*`)}"`);
        const warnings = `${(out + err).match(/warning: .*/g)}`;
        for (const item of Object.keys(model.served).filter((one) => /^(host|shop)/.test(one))) {
          const ends = before[item] > 0 && model.served[item] === 0;
          if (ends !== warnings.includes(item) && !/\d+ more/.test(warnings))
            object(item, ends ? "ends without a warning" : "has a warning, but does not end");
        }
        for (const [item, value] of Object.entries(await read([...during.keys()]))) {
          const { to, wins } = during.get(item);
          if (wins !== (value === to))
            object(item, wins ? "is lost in a rollout" : "has a warning, but stays");
          else if (wins) model.changeDuring(files, item, before[item], to);
          else delete model.served[item];
        }
        for (const wait of [0, SETTLE_MS]) {
          await pause(wait);
          for (const [item, value] of Object.entries(await read(Object.keys(model.served))))
            if (value !== model.served[item])
              object(item, `is ${value}, not ${model.served[item]}`);
        }
      }
      assert.ok(faults.length === 0, faults.join("\n"));
      assert.ok(Object.keys(model.served).length >= 10, "conflicts have left too few items");
    },
  );
}
