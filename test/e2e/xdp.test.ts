// SPDX-License-Identifier: Apache-2.0
/**
 * A server with the program at XDP in a network namespace of its own, asked from another one through a
 * pair of virtual interfaces. The same queries to a second server without it tell whether they differ.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import type { QueryOptions } from "../../src/dns/protocol/compose.ts";
import {
  createSite,
  httpRequest,
  launcherEnv,
  type Site,
  until,
  untilPasses,
  zoneText,
} from "../support/daemon.ts";
import type { FloodReport } from "../support/kernel/far-end.ts";
import { xdpReason } from "../support/kernel/xdp.ts";
import { isLong, longTest } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { addClientAsNeighbour, createNet, type Net, netnsReason } from "../support/netns.ts";
import { LAUNCHER } from "../support/program.ts";

const ROOT = join(import.meta.dirname, "../..");
const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason) || netnsReason();

const zone = (serial: number): string =>
  zoneText(serial, "www A 192.0.2.80", "www AAAA 2001:db8::80", "alias CNAME www");
const SECTIONS = {
  zones: {
    "example.org.": {
      file: "org.zone",
      steer: { cdn: "cdn" },
    },
  },
  pops: { here: { latitude: 50, longitude: 8 } },
  pools: {
    web: {
      endpoints: { a: { v4: "203.0.113.1", pop: "here" }, b: { v4: "203.0.113.2", pop: "here" } },
    },
  },
  maps: { world: { default: "EU" } },
  policies: { cdn: { map: "world", pool: "web", ttlSecs: 30 } },
};

interface Outcomes {
  readonly answers: number;
  readonly passed: Readonly<Record<string, number>>;
}

/** A server in the namespace of the net's server side. */
interface Server {
  readonly site: Site;
  readonly process: ChildProcess;
  status(): Promise<{
    readonly threads: readonly { readonly queries: number }[];
    readonly xdp:
      | (Outcomes & {
          readonly interfaces: readonly (Outcomes & {
            readonly name: string;
            readonly refusal: string | null;
          })[];
        })
      | null;
    readonly epoch: number;
    readonly ready: { readonly warnings: readonly string[] };
  }>;
  stop(): Promise<void>;
}

function startServer(
  t: TestContext,
  net: Net,
  port: number,
  xdp: object,
  sections: object = SECTIONS,
): Server {
  const site = createSite(t, {
    ...sections,
    node: {
      ...{ listen: [`${net.server.v4}:${port}`, `[${net.server.v6}]:${port}`], workers: 1 },
      ...{ api: "off", limits: { tableMiB: 16 }, ...xdp },
    },
  });
  site.write("org.zone", zone(1));
  return serve(net, site);
}

function serve(net: Net, site: Site): Server {
  const [program, args] = net.inside(
    net.server,
    ...[process.execPath, LAUNCHER, "serve", site.configFile],
  );
  const child = spawn(program, args, {
    stdio: ["ignore", "ignore", "inherit"],
    env: launcherEnv(),
  });
  let isOver = false;
  const ended = new Promise<void>((resolve) => {
    child.once("exit", () => {
      isOver = true;
      resolve();
    });
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGTERM");
    await ended;
  };
  site.atEnd(stop);
  const status = async () => {
    assert.ok(!isOver, "the server runs");
    return (await httpRequest("http://localhost/api/v1/status", "GET", site.socket)).body;
  };
  return { site, process: child, status, stop };
}

type Ask = (host: string, port: number, query: QueryOptions, forMs?: number) => Promise<string>;

/** The client side: a process that asks. */
async function startClient(t: TestContext, net: Net): Promise<Ask> {
  const far = join(ROOT, "test/support/kernel/far-end.ts");
  const [program, args] = net.inside(
    net.client,
    ...[process.execPath, far, net.client.interfaceName],
  );
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  assert.equal((await lines.next()).value, "ready");
  return async (host, port, query, forMs) => {
    child.stdin.write(`${JSON.stringify({ host, port, query, forMs })}\n`);
    return (await lines.next()).value;
  };
}

const QUERIES: readonly QueryOptions[] = [
  { name: "www.example.org.", type: "A" },
  { name: "WWW.example.org.", type: "AAAA", edns: {} },
  { name: "nothing.example.org.", type: "A", edns: { dnssecOk: true } },
  { name: "www.example.org.", type: "TXT" },
  { name: "cdn.example.org.", type: "A", ecs: "198.51.100.0/24" },
  { name: "cdn.example.org.", type: "A" },
  { name: "alias.example.org.", type: "A" },
  { name: "www.example.com.", type: "A" },
  { name: "example.org.", type: "NS", edns: {} },
];
/** Of those, what the program answers: all but the name of another's zone. */
const KNOWN = QUERIES.length - 1;

/** A zone below the one that is answered at XDP. */
const withCorp = (zone: object): object => ({
  ...SECTIONS,
  zones: { ...SECTIONS.zones, "corp.example.org.": zone },
});
const FORWARDED: QueryOptions = { name: "host.corp.example.org.", type: "A" };

/** A query in two fragments, which a socket answers, and some that the server would have to hand on. */
async function askByOtherWays(net: Net, ask: Ask): Promise<void> {
  const { server, client } = net;
  const small = ["dev", client.interfaceName, "mtu", "lock", "68"];
  net.ip(client, "route", "add", `${server.v4}/32`, ...small);
  const query: QueryOptions = { name: "www.example.org.", type: "A", edns: {} };
  assert.match(await ask(server.v4, 53, query), /c0000250/);
  net.ip(client, "route", "add", "198.51.100.0/24", "via", server.v4);
  const { answered }: FloodReport = JSON.parse(await ask("198.51.100.1", 53, query, 50));
  assert.equal(answered, 0);
}

for (const mode of isLong ? ["native", "generic"] : ["native"]) {
  test(`in mode ${mode} XDP gives the same answers as the sockets, and counts them once`, {
    skip,
  }, async (t) => {
    const net = createNet(t);
    addClientAsNeighbour(net);
    const xdp = { interfaces: [net.server.interfaceName], mode };
    const server = startServer(
      t,
      net,
      53,
      { xdp },
      withCorp({
        ...{ forward: [`${net.server.v4}:5300`], allowForward: "any" },
      }),
    );
    const other = startServer(t, net, 5300, {}, withCorp({ file: "corp.zone" }));
    other.site.write("corp.zone", zoneText(1, "host A 192.0.2.90"));
    const ask = await startClient(t, net);
    await until("the program is there", async () => (await server.status()).xdp !== null);
    for (const { status } of [server, other])
      await until("the server is ready", async () => (await status()).ready.ok);
    const before = (await server.status()).xdp!;
    const [only, ...more] = before.interfaces;
    assert.deepEqual([only!.name, only!.refusal, more], [xdp.interfaces[0], null, []]);
    for (const host of [net.server.v4, net.server.v6]) {
      for (const query of QUERIES) {
        const answer = await ask(host, 53, query);
        assert.notEqual(answer, "");
        assert.equal(answer, await ask(host, 5300, query), JSON.stringify(query));
      }
    }
    // The total and the count of the interface are written one after the other.
    await untilPasses("all are counted", async () => {
      const { xdp } = await server.status();
      for (const { answers, passed } of [xdp!, xdp!.interfaces[0]!])
        assert.deepEqual([answers, passed["zone"]], [2 * KNOWN, 2]);
    });
    const queries = (await server.status()).threads.map((thread) => thread.queries);
    assert.equal(
      queries.reduce((sum, count) => sum + count, 0),
      2 * QUERIES.length,
    );
    // The other server has that zone, and this one asks it.
    assert.match(await ask(net.server.v4, 53, FORWARDED), /c000025a$/);
    await askByOtherWays(net, ask);
    // There may be more: the client repeats the forwarded query while the transfer thread starts.
    await until("the sockets have counted them", async () => {
      const { threads } = await server.status();
      return threads.reduce((sum, thread) => sum + thread.queries, 0) >= 2 * QUERIES.length + 2;
    });
    assert.equal((await server.status()).xdp!.answers, 2 * KNOWN);
  });
}

/** Asked with it, a query is left to the sockets. */
const PASSED = { edns: { options: [{ code: 19, data: new Uint8Array(0) }] } };
/** A probe resets its connection. */
const LISTENER = `require("node:net")
  .createServer((socket) => socket.on("error", () => {}))
  .listen(8080, "127.0.0.2")`;

test("XDP follows edits and health, and releases the interface however the server ends", {
  skip,
}, async (t) => {
  const net = createNet(t);
  const { interfaceName, v4 } = net.server;
  const listener = spawn(...net.inside(net.server, process.execPath, "-e", LISTENER));
  t.after(() => listener.kill());
  const probed = { probeAddress: "127.0.0.2", pop: "here" };
  const sections = {
    ...SECTIONS,
    probes: {
      up: { kind: "tcp", port: 8080, intervalMs: 300, timeoutMs: 200, retries: 0, rise: 1 },
    },
    pools: {
      web: { probes: ["up"], endpoints: { a: { v4: "203.0.113.1", ...probed } } },
      other: { endpoints: { b: { v4: "203.0.113.2", pop: "here" } } },
    },
    policies: { cdn: { map: "world", pools: ["web", "other"], ttlSecs: 30 } },
  };
  const xdp = { xdp: { interfaces: [interfaceName] } };
  const server = startServer(t, net, 53, xdp, sections);
  const ask = await startClient(t, net);
  const hasProgram = (): boolean => /xdp/.test(net.ip(net.server, "link", "show", interfaceName));
  await until(
    "the program is there",
    async () => hasProgram() && (await server.status()).epoch > 0,
  );

  const cdn: QueryOptions = { name: "cdn.example.org.", type: "A" };
  const isMoved = async (more: Partial<QueryOptions>): Promise<boolean> => {
    const answer = await ask(v4, 53, { ...cdn, ...more });
    assert.match(answer, /cb00710[12]/);
    return answer.includes("cb007102");
  };
  await until("the endpoint is up", async () => !(await isMoved({})));
  listener.kill();
  await until("the endpoint is down", () => isMoved({}));
  // Program and sockets read the same words, so neither is ever behind the other.
  for (const more of [PASSED, {}, PASSED, {}]) assert.ok(await isMoved(more), JSON.stringify(more));

  const query: QueryOptions = { name: "www.example.org.", type: "A" };
  assert.match(await ask(v4, 53, query), /c0000250$/);
  server.site.replace("org.zone", zone(2).replace("192.0.2.80", "192.0.2.81"));
  await until("the new address is told", async () => /c0000251$/.test(await ask(v4, 53, query)));
  await until("answers and what was passed are counted", async () => {
    const { answers, passed } = (await server.status()).xdp!;
    return answers > 0 && passed["option"]! > 0;
  });
  server.process.kill("SIGKILL");
  await until("no program is left", () => !hasProgram());
  const next = serve(net, server.site);
  await until(
    "the next one has the interface",
    async () => hasProgram() && (await next.status()).epoch > 0,
  );
  // The kill may have come before the edit was saved; then the older table is served at first.
  await until("it has the edit", async () => /c0000251$/.test(await ask(v4, 53, query)));
  await until("and answers there", async () => {
    await ask(v4, 53, query);
    return (await next.status()).xdp!.answers > 0;
  });

  const refusal = async () => (await next.status()).xdp!.interfaces[0]!.refusal;
  net.ip(net.server, "link", "delete", interfaceName);
  await until(
    "the interface is missed",
    async () => (await refusal()) === "there is no Ethernet interface of this name",
  );
  const { answers } = (await next.status()).xdp!;
  net.connect();
  await until("the new interface has it", async () => hasProgram() && (await refusal()) === null);
  const askAgain = await startClient(t, net);
  await until("it answers there", async () => {
    await askAgain(v4, 53, query);
    return (await next.status()).xdp!.answers > answers;
  });
});

test("no XDP answer is wrong while table space is reused as fast as possible", {
  skip,
}, async (t) => {
  const net = createNet(t);
  const { interfaceName, v4 } = net.server;
  const file = join(ROOT, "test/support/kernel/xdp-edits.ts");
  const [program, args] = net.inside(net.server, process.execPath, file, interfaceName, v4);
  const edits = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => edits.kill());
  const lines = createInterface(edits.stdout)[Symbol.asyncIterator]();
  const ask = await startClient(t, net);
  assert.equal((await lines.next()).value, "ready");
  const query: QueryOptions = { name: "v.example.org.", type: "A" };
  const { answered, answers }: FloodReport = JSON.parse(await ask(v4, 53, query, 3000));
  edits.stdin.end();
  const versions = Number((await lines.next()).value);
  t.diagnostic(`${answered} answers, ${answers.length} different, from ${versions} publications`);
  assert.ok(answered > 500 && answers.length > 5 && versions > 20);
  for (const answer of answers) {
    // Two records, both of one version.
    assert.match(answer, /^8400000100020000.*c00c000100010000012c00040a0100(..)c00c.*0a0200\1$/);
  }
});

longTest(
  "where XDP cannot run, the sockets answer and the status gives the reason",
  {
    skip,
  },
  async (t) => {
    const net = createNet(t);
    const server = startServer(t, net, 53, { xdp: { interfaces: ["none0"] } });
    const ask = await startClient(t, net);
    const status = await until("it is said", async () => {
      const { xdp, ready } = await server.status();
      return xdp === null ? null : { xdp, ready };
    });
    const refusal = "there is no Ethernet interface of this name";
    const [only] = status.xdp.interfaces;
    assert.deepEqual([only!.name, only!.refusal, only!.answers], ["none0", refusal, 0]);
    assert.deepEqual(status.ready.warnings, [`XDP is not used on none0: ${refusal}`]);
    assert.match(
      await ask(net.server.v4, 53, { name: "www.example.org.", type: "A" }),
      /c0000250$/,
    );
  },
);
