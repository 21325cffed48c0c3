// SPDX-License-Identifier: Apache-2.0
/** Whenever an export is applied or rolled back, and whatever the API has done meanwhile, nothing changes. */

import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { exportFiles } from "../../../src/features/export/export.ts";
import { createSite, startTestDaemon, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { isLong } from "../../support/long.ts";

const SECTIONS = `pops:
  fra: { latitude: 50, longitude: 8 }
maps:
  world: { default: EU }
pools:
  edge: { endpoints: { kept: { pop: fra, v4: 192.0.2.1 }, a: { pop: fra, v4: 192.0.2.2 } } }
  spare: { endpoints: { kept: { pop: fra, v4: 192.0.2.3 } } }
policies:
  web: { pool: edge }
zones:
  example.org: { file: org.zone, steer: { www: web } }
`;
const ZONES = ["example.org", "api.example"];
const SEEDS = process.env["SEEDS"]?.split(",").map(Number) ?? (isLong ? [1, 2, 3, 4, 6, 14] : [14]);
const STEPS = 70;
/** The server writes the merged rows a moment later, which must change nothing either. */
const SETTLE_MS = 400;

function createDice(seed) {
  let state = seed * 7919;
  return (list) => {
    state = (state * 48_271) % 2_147_483_647;
    return list[state % list.length];
  };
}

/** Some are refused, which changes nothing. */
function anyRequest(pick) {
  const zone = pick(["example.org", ...ZONES]);
  const record = `zones/${zone}/records/${pick(["r", "s"])}.${zone}/A`;
  const pool = pick(["edge", "spare", "new"]);
  const id = `${pool}/${pick(["a", "b"])}`;
  const address = `192.0.2.${pick([2, 11, 12])}`;
  const change = (one) => ["resources", "POST", { changes: [one] }];
  const name = `${pick(["www", "img"])}.${pick(ZONES)}`;
  const settings = { allowTransfer: [pick(["127.0.0.1", "127.0.0.2", "127.0.0.3"])] };
  const kept = { pop: "fra", v4: address };
  return pick([
    [record, "PUT", { ttl: pick([60, 300]), data: [address] }],
    [record, "PUT", { ttl: 60, data: [address] }],
    [record, "PUT", { ttl: 60, data: [address] }],
    [record, "DELETE"],
    [record, "DELETE"],
    change({ kind: "endpoints", id, value: kept }),
    change({ kind: "endpoints", id, set: { weight: pick([2, 3]) } }),
    change({ kind: "endpoints", id, delete: true }),
    change({ kind: "pools", id: pool, value: { endpoints: { kept } } }),
    change({ kind: "pools", id: pool, delete: true }),
    change({ kind: "names", id: name, value: "web" }),
    change({ kind: "names", id: name, delete: true }),
    ["zones", "POST", { zone: "api.example", nameservers: ["ns.example.com."] }],
    ["zones/api.example/settings", "PUT", { settings }],
    pick([
      ["zones/api.example", "DELETE"],
      [record, "DELETE"],
    ]),
  ]);
}

async function stateOf(server) {
  const get = async (path) => (await server.api(`/api/v1/${path}`)).body;
  const resources = (await get("resources")).map(({ kind, id, value }) => [`${kind} ${id}`, value]);
  const zones = ZONES.map(async (zone) => {
    const { status, text } = await server.api(`/api/v1/zones/${zone}/file`);
    if (status === 404) return null;
    assert.equal(status, 200, text);
    const records = text.split("\n").filter((line) => /\bIN\s(?!SOA)/.test(line));
    return [records.sort(), (await get(`zones/${zone}/settings`)).settings.allowTransfer ?? []];
  });
  return { resources: Object.fromEntries(resources), zones: await Promise.all(zones) };
}

for (const seed of SEEDS) {
  test(`exports and rollbacks in a random history change no answer: ${seed}`, async (t) => {
    const site = createSite(t, {});
    site.write("azimuth.yaml", readFileSync(site.configFile, "utf8") + SECTIONS);
    site.write("org.zone", zoneText(1, "r 60 A 192.0.2.2"));
    const server = await startTestDaemon(site);
    const pick = createDice(seed);
    const log = [];
    for (const name of ["azimuth.yaml", "org.zone"])
      cpSync(site.path(name), site.path(`0/${name}`));
    /** The folders that have led to the one in force, and those that it was rolled back from. */
    let line = ["0"];
    let waiting = null;
    const bring = async (folder) => {
      const before = await stateOf(server);
      cpSync(site.path(folder), site.folder, { recursive: true });
      const reply = await server.api("/api/v1/reload", "POST");
      assert.equal(reply.status, 200, `${reply.text}\n${log.join("\n")}`);
      assert.deepEqual(await stateOf(server), before, log.join("\n"));
      await pause(SETTLE_MS);
      assert.deepEqual(await stateOf(server), before, log.join("\n"));
    };
    let inForce = 0;
    for (let step = 1; step <= STEPS; step++) {
      const kind = pick(["change", "change", "change", "change", "export", "roll"]);
      if (kind === "change") {
        const [path, method, body] = anyRequest(pick);
        const { status } = await server.api(`/api/v1/${path}`, method, body);
        if (status < 300) log.push(`${method} ${path} ${JSON.stringify(body) ?? ""}`);
      } else if (waiting !== null) {
        log.push(`apply ${waiting}`);
        await bring(waiting);
        line = [...line.slice(0, ++inForce), waiting];
        waiting = null;
      } else if (kind === "export") {
        waiting = String(step);
        log.push(`export ${waiting}`);
        assert.ok("config" in exportFiles(site.configFile, site.path(waiting), false));
      } else {
        inForce = pick([...line.keys()]);
        log.push(`roll to ${line[inForce]}`);
        await bring(line[inForce]);
      }
    }
    for (const kind of [/^PUT .*records/m, /^POST resources/m, /^apply/m])
      assert.match(log.join("\n"), kind);
  });
}

test("the export of another server removes nothing from this one", async (t) => {
  const [ours, theirs] = [createSite(t, {}), createSite(t, {})];
  const servers = [];
  for (const [site, labels] of [
    [ours, ["own"]],
    [theirs, ["a", "b", "c"]],
  ]) {
    site.write("azimuth.yaml", readFileSync(site.configFile, "utf8") + SECTIONS);
    site.write("org.zone", zoneText(1, "r 60 A 192.0.2.2"));
    const server = await startTestDaemon(site);
    for (const label of labels)
      await server.api(`/api/v1/zones/example.org/records/${label}.example.org/A`, "PUT", {
        data: ["192.0.2.9"],
      });
    servers.push(server);
  }
  exportFiles(theirs.configFile, theirs.path("out"), false);
  cpSync(theirs.path("out/org.zone"), ours.path("org.zone"));
  await servers[0].api("/api/v1/reload", "POST");
  for (const name of ["own.example.org", "a.example.org"])
    assert.deepEqual(await ask(servers[0].v4, name), ["192.0.2.9"]);
});

test("the configuration of another server's export removes no zone and no endpoint", async (t) => {
  const site = createSite(t, {});
  const text = readFileSync(site.configFile, "utf8") + SECTIONS;
  site.write("azimuth.yaml", text);
  site.write("org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  const call = async (path, method, body) => {
    const reply = await server.api(`/api/v1/${path}`, method, body);
    assert.ok(reply.status < 300, reply.text);
  };
  const setEndpoint = (v4) =>
    call("resources", "POST", {
      changes: [{ kind: "endpoints", id: "edge/b", value: { pop: "fra", v4 } }],
    });
  await call("zones", "POST", { zone: "api.example", nameservers: ["ns.example.com."] });
  await setEndpoint("192.0.2.8");
  exportFiles(site.configFile, site.path("out"), false);
  await call("zones/api.example/settings", "PUT", { settings: { allowTransfer: ["127.0.0.2"] } });
  await setEndpoint("192.0.2.9");
  const before = await stateOf(server);
  const [line] = readFileSync(site.path("out/azimuth.yaml"), "utf8").split("\n");
  site.write("azimuth.yaml", `${line.replace(/\.\w{8}\.$/, ".00000000.")}\n${text}`);
  await call("reload", "POST");
  assert.deepEqual(await stateOf(server), before);
});
