// SPDX-License-Identifier: Apache-2.0
/** Verdicts by API, file and command in whole servers, in a cluster, and beside gdnsd. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { credentials, loadPackageDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import {
  createSite,
  httpRequest,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { startImported } from "../../support/migration/imported.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const [FRA, IAD] = ["192.0.2.1", "192.0.2.2"];
const TOKEN = "a-token-that-only-sends-verdicts";
/** No test resolves a name. */
const NO_RESOLVER = "127.0.0.1:9";

function siteWith(t: TestContext, probes: object, pool: object = {}, node: object = {}): Site {
  const endpoints = { fra1: { pop: "fra", v4: FRA }, iad1: { pop: "iad", v4: IAD } };
  const site = createSite(t, {
    node: { resolvers: [NO_RESOLVER], ...node },
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    probes,
    pools: { www: { probes: Object.keys(probes), endpoints, ...pool } },
    maps: { world: { default: "EU" } },
    policies: { near: { pool: "www", slowStartSecs: 0 } },
    zones: { "example.org": { file: "zone", steer: { www: "near" } } },
  });
  site.write("zone", zoneText(1));
  return site;
}

const untilAnswer = (port: number, address: string, name = "www") =>
  until(`port ${port} answers ${name} with ${address}`, async () => {
    return (await ask({ host: "127.0.0.1", port }, `${name}.example.org.`)).join() === address;
  });

test("verdicts by API respect k of n, observers and roles, are audited, and survive a restart", async (t) => {
  const sha256 = createHash("sha256").update(TOKEN).digest("hex");
  const probes = {
    a: { kind: "push", otherwise: "up" },
    b: { kind: "push", otherwise: "up" },
    trial: { kind: "push", observe: true },
  };
  const tokens = { monitor: { role: "verdicts", sha256 } };
  const site = siteWith(t, probes, { probesUpMin: 1 }, { apiAccess: { tokens } });
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((one) => one.startsWith("http://"))!;
  const withToken = (path: string, body?: object) =>
    fetch(`${url}/api/v1/${path}`, {
      headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
  const down = { verdicts: [{ subject: FRA, state: "down", reason: "disk full" }] };
  const fra1 = async () => (await server.api("/api/v1/endpoints")).body[0];

  for (const path of ["endpoints", "verdicts", "zones"])
    assert.equal((await withToken(path)).status, 403);
  assert.equal((await withToken("reload", {})).status, 403);
  assert.equal((await withToken("verdicts/c", down)).status, 404);
  assert.equal(
    (await withToken("verdicts/a", { verdicts: [{ subject: "-x", state: "up" }] })).status,
    400,
  );
  for (const changed of [1, 0, 0]) {
    const reply = await withToken("verdicts/a", down);
    assert.deepEqual(await reply.json(), { changed, absent: [], unmatched: [] });
  }
  await withToken("verdicts/trial", down);
  const seen = await fra1();
  assert.equal(seen.status, "up");
  assert.equal(seen.addresses[0].reason, "reported down by token monitor: disk full");
  assert.equal(seen.observed[0].status, "down");
  const audit = (await httpRequest("http://localhost/api/v1/audit", "GET", site.socket)).body;
  assert.equal(JSON.stringify(audit).split('"status":200').length - 1, 2);

  const sent = await runVerb(site, "verdict", "send", "b", "down", "www/fra1,www/none");
  assert.deepEqual([sent.code, /matches www\/none/.test(sent.out)], [1, true], sent.err);
  await untilAnswer(server.v4.port, IAD);
  assert.match(
    (await runVerb(site, "verdict", "list")).out,
    /a +192.0.2.1 +down .*token monitor +disk full/,
  );
  assert.equal((await server.metrics()).get('azimuth_verdicts{probe="b",state="down"}'), 2);

  await server.daemon.stop();
  const next = await startTestDaemon(site);
  assert.equal((await next.api("/api/v1/endpoints")).body[0].status, "down");
  await runVerb(site, "verdict", "send", "b", "down", "www/fra1", "--for", "1s");
  await untilAnswer(next.v4.port, FRA);
});

longTest("5,000 verdicts by gRPC take one transaction, and renewing them takes none", async (t) => {
  const site = siteWith(t, { a: { kind: "push" } });
  const server = await startTestDaemon(site);
  const proto = join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto");
  const definition = loadSync(proto, { longs: Number, defaults: true });
  // biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
  const { azimuth } = loadPackageDefinition(definition) as any;
  const { host } = new URL(server.daemon.api.find((one) => one.startsWith("http://"))!);
  const client = new azimuth.v1.Azimuth(host, credentials.createInsecure());
  t.after(() => client.close());
  const verdicts = Array.from({ length: 4999 }, (_, i) => ({ subject: `www/e${i}`, state: "up" }));
  const request = { probe: "a", for: "1h", verdicts: [...verdicts, { subject: IAD, state: "up" }] };
  for (const changed of [5000, 0, 0]) {
    assert.equal((await promisify(client.sendVerdicts.bind(client))(request)).changed, changed);
  }
  await untilAnswer(server.v4.port, IAD);
  const reader = openStoreReader(site.path("state"));
  t.after(reader.close);
  assert.equal(new Set(reader.list("verdicts").map(({ version }) => version)).size, 1);
  assert.equal(reader.head().version, 1);
});

const CHECK = `#!/bin/sh
cd "$1"; env > "env.$2.new"; mv "env.$2.new" "env.$2"
case "$(cat "state.$2" 2>/dev/null)" in
  down) echo "no replica"; exit 2;;
  hang) sleep 600 & echo $! > child; yes;;
esac
`;

/** A zombie has ended, too. */
function hasEnded(pid: string): boolean {
  return !existsSync(`/proc/${pid}`) || / Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
}

test("a command decides by its exit code, and is killed with its children", async (t) => {
  const work = createSite(t, {});
  const check = { kind: "command", command: ["check", work.folder, "{address}"], intervalMs: 2000 };
  const site = siteWith(t, { check: { ...check, rise: 1 } }, {}, { commands: "programs" });
  process.env["A_SECRET"] = "x";
  const server = await startTestDaemon(site);
  const says = (path: string, text: RegExp) =>
    until(`${path} has ${text}`, async () => text.test((await server.api(path)).text));
  await says("/readyz", /check cannot be started: it or its interpreter does not exist/);
  site.write("new-check", CHECK);
  chmodSync(site.path("new-check"), 0o755);
  mkdirSync(site.path("programs"));
  symlinkSync(site.path("new-check"), site.path("programs/check"));
  const env = await until("it has run", () => readFileSync(work.path(`env.${FRA}`), "utf8"));
  assert.deepEqual(env.match(/^(?!PWD|OLDPWD|SHLVL|_)\w+/gm)!.sort(), ["LANG", "PATH"]);

  work.write(`state.${FRA}`, "down");
  await untilAnswer(server.v4.port, IAD);
  await says("/api/v1/endpoints", /exit code 2: no replica/);
  work.write(`state.${FRA}`, "hang");
  const child = await until(
    "it hangs",
    () => readFileSync(work.path("child"), "utf8").trim() || null,
  );
  work.write(`state.${FRA}`, "up");
  await until("its child is killed", () => hasEnded(child));
  await untilAnswer(server.v4.port, FRA);

  for (const [id, probe] of Object.entries({
    other: check,
    check,
    file: { kind: "file", file: "/etc/hosts" },
  })) {
    const url = `http://localhost/api/v1/resources/probes/${id}`;
    const reply = await httpRequest(url, "PUT", site.socket, { value: { ...probe, fall: 2 } });
    assert.equal(reply.status, 403, reply.text);
  }

  rmSync(work.path("child"));
  work.write(`state.${FRA}`, "hang");
  const last = await until(
    "it hangs",
    () => readFileSync(work.path("child"), "utf8").trim() || null,
  );
  const parentOf = (pid: string) => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ")[3]!;
  const launcher = parentOf(parentOf(last));
  await server.daemon.stop();
  await until("nothing outlives the server", () => hasEnded(last) && hasEnded(launcher));
});

longTest(
  "in a cluster with wrong clocks a verdict applies on all servers, and expires",
  async (t) => {
    const names = ["ns1", "ns2", "ns3"];
    const all = [...names, "edge"];
    const clocks: Record<string, number> = { ns3: -720_000, edge: 720_000 };
    const probes = {
      api: { kind: "push" },
      file: { kind: "file", file: "verdicts", intervalMs: 200 },
    };
    const site = siteWith(t, probes);
    const inside = (name: string, [node = "", ...rest]: readonly string[]): readonly string[] => {
      site.write(
        `${name}.cjs`,
        `const { now } = Date; Date.now = () => now() + ${clocks[name] ?? 0};`,
      );
      return [node, "--require", site.path(`${name}.cjs`), ...rest];
    };
    const options = { folder: site.path("servers"), names, inside };
    const cluster = await createCluster({ ...options, profile: "wan" }, ["edge"]);
    site.atEnd(cluster.endAll);
    makeSubscriber(cluster, "edge", { follow: ["ns1"] });
    for (const name of all) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await runVerb(site, "apply", "azimuth.yaml", "--yes", "-c", cluster.config("ns1"));
    const api = (name: string, path: string, body?: object) => {
      const socket = join(stateFolder(cluster, name), "control.sock");
      return httpRequest(`http://localhost/api/v1/${path}`, body ? "POST" : "GET", socket, body);
    };
    const send = (name: string, state: string, duration: string) =>
      api(name, "verdicts/api", { verdicts: [{ subject: "www/fra1", state }], for: duration });
    const untilStatus = async (servers: readonly string[], status: string) => {
      for (const name of servers) {
        await until(
          `${name} has ${status}`,
          async () => (await api(name, "endpoints")).body[0].status === status,
        );
      }
    };
    const writeFiles = (text: string) => {
      for (const name of ["ns1", "ns2"])
        writeFileSync(join(cluster.folder(name), "verdicts"), text);
    };

    await untilStatus(all, "unknown");
    writeFiles(`${FRA} => DOWN`);
    await untilStatus(all, "down");
    writeFiles("{}");
    await untilStatus(all, "unknown");

    assert.equal((await send("edge", "down", "5m")).status, 503);
    await until("the verdict counts on the servers with right clocks", async () => {
      await send("ns3", "none", "5m");
      await send("ns3", "down", "5m");
      return (await api("ns1", "verdicts")).body.length === 1;
    });
    await untilStatus(all, "down");
    for (const name of all) await untilAnswer(cluster.port(name), IAD);

    assert.equal((await send("ns2", "down", "4s")).status, 200);
    await untilStatus(all, "unknown");

    // Without a majority no lease ends, and each server goes by what it is sent.
    const secs = 30;
    assert.equal((await send("ns2", "down", `${secs}s`)).status, 200);
    await untilStatus(all, "down");
    for (const name of ["ns1", "ns2"]) await cluster.end(name);
    await pause(1000 * (secs + 1));
    for (const name of ["ns3", "edge"]) {
      assert.equal((await api(name, "endpoints")).body[0].status, "down", name);
      assert.equal((await send(name, "none", "5m")).status, 503);
      await untilStatus([name], "unknown");
    }
  },
);

const GDNSD = findDaemon("gdnsd");

longTest(
  "extfile and extmon, imported, give the answers of gdnsd",
  {
    skip: GDNSD === null && "no gdnsd here",
  },
  async (t) => {
    const site = createSite(t, { zones: {} });
    const port = await freePort();
    const pace = "interval => 2, timeout => 1, up_thresh => 2, down_thresh => 2";
    const pair = `primary => ${FRA}, secondary => ${IAD}`;
    site.write(
      "gdnsd/config",
      `options => { listen => 127.0.0.1:${port}, run_dir => ${site.path("run")}, state_dir => ${site.path("var")} }
service_types => {
  monitor => { plugin => extfile, file => states, ${pace} }
  direct => { plugin => extfile, file => ${site.path("var/extfile/states")}, direct => true, def_down => true }
  cmd => { plugin => extmon, ${pace}, cmd => [ /usr/bin/test, "!", -e, "${site.path("down-%%ITEM%%")}" ] }
}
plugins => {
  simplefo => {
    monitor => { service_types => monitor, ${pair} }
    direct => { service_types => direct, ${pair} }
    cmd => { service_types => cmd, ${pair} }
  }
  weighted => { names => { service_types => monitor, a => [ a.example.net., 1 ], b => [ b.example.net., 1 ] } }
}`,
    );
    const names = ["monitor", "direct", "cmd"];
    const records = names.map((name) => `${name} 60 DYNA simplefo!${name}`);
    site.write("gdnsd/zones/example.org", zoneText(1, ...records, "names 60 DYNC weighted!names"));
    const states = (text: string) => site.replace("var/extfile/states", `${IAD} => UP\n${text}`);
    states(`${FRA} => UP/30\na.example.net. => DOWN`);
    mkdirSync(site.path("commands"));
    symlinkSync("/usr/bin/test", site.path("commands/test"));
    const child = spawn(GDNSD!, ["-c", site.path("gdnsd"), "start"], { stdio: "ignore" });
    site.atEnd(() => stopDaemon(child));
    const node = { resolvers: [NO_RESOLVER], commands: "commands" };
    const { v4, notes, url, made } = await startImported(
      site,
      "gdnsd",
      site.path("gdnsd/config"),
      node,
    );
    assert.equal(made.node.commands, node.commands);
    assert.match(notes, /link \/usr\/bin\/test as commands\/test/);
    const both = async (...wanted: readonly string[]): Promise<void> => {
      for (const one of [port, v4.port]) {
        for (const [i, name] of names.entries()) await untilAnswer(one, wanted[i]!, name);
      }
    };
    await both(FRA, FRA, FRA);
    for (const one of [port, v4.port]) {
      await until("only the name that is up is given", async () => {
        const seen = new Set<string>();
        for (let i = 0; i < 20; i += 1) {
          const server = { host: "127.0.0.1", port: one };
          seen.add((await ask(server, "names.example.org.", "CNAME", `11.0.${i}.0/24`)).join());
        }
        return [...seen].join() === "b.example.net.";
      });
    }
    assert.doesNotMatch((await httpRequest(`${url}/readyz`)).text, /example\.net/);
    states(`${FRA} => DOWN/10`);
    site.write(`down-${FRA}`, "");
    await both(IAD, IAD, IAD);
    states("");
    rmSync(site.path(`down-${FRA}`));
    await both(FRA, IAD, FRA);
  },
);
