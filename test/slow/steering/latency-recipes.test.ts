// SPDX-License-Identifier: Apache-2.0
/** Each recipe of docs/latency.md on the tutorial's server, with nginx and Chromium, and the usual mistakes in them. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parse } from "yaml";
import { openBrowser, skipBrowser } from "../../support/browser.ts";
import { runAzimuth, until, untilPasses } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { isAlone, netnsReason, runAlone } from "../../support/netns.ts";
import { readPage } from "../../support/page.ts";
import { skipWithout } from "../../support/steering/load-sources.ts";
import { range } from "../../support/steering/many-policies.ts";
import {
  FRANKFURT,
  NS1,
  setUpServer,
  splitCommand,
  startTutorial,
  stopAtEnd,
  WASHINGTON,
} from "../../support/steering/tutorial-site.ts";

const AGENT_TOKEN = "0123456789abcdef";
const CDN = "203.0.113.7";
/** Only the operator's own networks may be as near as they are here. */
const CLIENTS = { de: "10.1.0.7", us: "10.2.0.7", at: "10.3.0.7" };
const NETWORKS = {
  browser: { prefixes: ["192.0.2.0/24"], location: "EU/DE" },
  de: { prefixes: ["10.1.0.0/16"], location: "EU/DE" },
  us: { prefixes: ["10.2.0.0/16"], location: "NA/US/VA" },
  at: { prefixes: ["10.3.0.0/16"], location: "EU/DE" },
};
const OWN_LATENCIES = range(25)
  .map((i) => `85.214.${i}.17,frankfurt,12.5\n85.214.${i}.17,iad,95\n`)
  .join("");
const [NOBODY, ADM] = [65_534, 4];

const BLOCKS = [...readPage("docs/latency.md").matchAll(/^ *```\w+\n([\s\S]*?)^ *```/gm)];

/** The one block of the page that has these words. */
function quote(words: string): string {
  const found = BLOCKS.filter(([, block]) => block!.includes(words));
  assert.equal(found.length, 1, words);
  return found[0]![1]!;
}

type Tutorial = Awaited<ReturnType<typeof startTutorial>>;
type Server = Pick<Tutorial, "read" | "site">;

async function readTroubles({ read }: Server, kind: string): Promise<string> {
  const { troubles } = await read("troubles");
  return troubles
    .filter((one) => one.kind === kind)
    .flatMap(({ title, details }) => [title, ...details])
    .join("\n");
}

function awaitCause(server: Server, cause: RegExp, check = assert.match): Promise<void> {
  return untilPasses(`the trouble of browsers has, or has lost, ${cause}`, async () =>
    check(await readTroubles(server, "browser-reports"), cause),
  );
}

function awaitMeasurement({ read }: Server, wanted: Record<string, string>) {
  return until(`${JSON.stringify(wanted)} is measured`, async () =>
    (await read("latencies")).some((row) =>
      Object.entries(wanted).every(([key, value]) => row[key] === value),
    ),
  );
}

/** As the script sends it, from this address to the web server in Frankfurt. */
async function sendReport(localAddress: string, more = {}, pops = ["frankfurt", "iad"]) {
  const headers = { "content-type": "application/json", origin: "https://example.org", ...more };
  const options = { method: "POST", headers, localAddress, agent: false };
  const sent = request(`http://${FRANKFURT}/azimuth/latencies`, options);
  sent.end(JSON.stringify({ latencies: pops.map((pop) => ({ pop, ms: 120 })) }));
  const [reply] = await once(sent, "response");
  return { status: reply.statusCode, text: (await reply.toArray()).join("") };
}

/**
 * Checks in Chromium the manual's recipes for browser measurements, and the usual mistakes in them.
 */
async function testBrowsers(t: TestContext, ns1: Tutorial): Promise<void> {
  const { site, run, read, frankfurt } = ns1;
  const token = (await run(quote("token add"))).trim();
  const composeProxy = ({ site: { path } }: Server): string =>
    quote("proxy_pass")
      .replace("TOKEN", token)
      .replace("/etc/nginx/azimuth.crt", path("state/api.crt"));
  const proxy = composeProxy(ns1);
  const hosts = `MAP iad.cdn.example.org ${WASHINGTON}, MAP *.example.org ${FRANKFURT}`;
  const flags = [`--host-resolver-rules=${hosts}`];
  const browser = await openBrowser(site, { flags, ignoreHTTPSErrors: true });

  /** Shows a page in so many frames at once, and gives the reports that the server has accepted. */
  const visit = async (page: string, reportCount: number, frameCount = 1) => {
    const reports: Promise<{ status: number; body: object }>[] = [];
    // Light needs its time to Washington.
    await browser.route(/^https:..iad/, (route) => pause(100).then(() => route.continue()));
    await browser.route("**/azimuth/latencies", (route) => {
      const body = route.request().postDataJSON();
      const reply = route.request().response();
      reports.push(reply.then((answer) => ({ status: answer!.status(), body })));
      return route.continue();
    });
    frankfurt.write("page.html", page);
    frankfurt.write("index.html", '<iframe src="page.html"></iframe>'.repeat(frameCount));
    await browser.goto("https://www.example.org/");
    await until("the reports are sent", () => reports.length === reportCount * frameCount);

    const answered = await Promise.all(reports);
    await browser.unrouteAll();
    for (const { status } of answered) assert.equal(status, 200);
    return answered.map(({ body }) => body as Record<string, never>);
  };
  const listPops = ({ latencies = [] }: { latencies?: { pop: string }[] }) =>
    latencies.map(({ pop }) => pop).sort();

  await t.test(
    "a page measures its POPs, also with the manual's Content-Security-Policy",
    async () => {
      await frankfurt.serve(proxy + quote("add_header"));
      await visit(quote("<h1>"), 1);
      for (const pop of ["frankfurt", "iad"])
        await awaitMeasurement(ns1, { pop, source: "browsers", region: "net/browser" });
    },
  );

  await t.test("the server chooses the POPs that a page measures", async () => {
    const [report] = await visit(quote("data-url"), 1);
    assert.deepEqual(listPops(report!), ["frankfurt", "iad"]);
  });

  await t.test("a POP that refuses connections is reported as a failed fetch", async () => {
    await run(quote("reachability={}"));
    const page = quote("data-failures").replace("iad.cdn.example.org", "$&:444");
    await frankfurt.serve(proxy);
    const [report] = await visit(page, 1);
    assert.deepEqual(report!["reachability"], { failed: ["iad"] });
    const rows = await read("reachability");
    assert.equal(rows.find(({ destination }) => destination === "iad").failureRatio, 1);
    assert.equal(await readTroubles(ns1, "browser-reports"), "");
  });

  await t.test(
    "a POP blocked by the page's security policy raises a trouble, and is not counted as failed",
    async () => {
      await frankfurt.serve(proxy + quote("add_header").replace("*.cdn", "frankfurt.cdn"));
      const reports = await visit(quote("data-failures"), 1, 5);
      for (const report of reports.filter((one) => listPops(one).length > 0))
        assert.deepEqual(report["reachability"], { failed: [] });
      await awaitCause(ns1, /URL of "iad": allow it in connect/);
    },
  );

  await t.test("behind a CDN, reports raise a trouble until real_ip is set", async () => {
    const forwarded = { "x-forwarded-for": "85.214.0.7" };
    for (const _ of range(20)) await sendReport(CDN, forwarded);
    await awaitCause(ns1, /address of a proxy or CDN/);

    await frankfurt.serve(proxy + quote("real_ip"));
    for (const _ of range(12)) await sendReport(CDN, forwarded);
    await awaitCause(ns1, /address of a proxy or CDN/, assert.doesNotMatch);
    const rows = await read("latencies");
    assert.ok(rows.some(({ region }) => region.startsWith("EU/DE")));
  });

  for (const [mistake, wrong, cause] of [
    ["plain HTTP", proxy.replaceAll("https://", "http://"), /400: this port speaks only HTTPS/],
    ["no token", proxy.replace(/.*Authorization.*/, ""), /401: they have no token/],
    ["a wrong token", proxy.replace(token, "wrong"), /401: the token is wrong/],
    ["the page's origin", proxy.replace(/.*Origin.*/, ""), /403: .* remove the header Origin/],
    ["no client", proxy.replace("?client=$remote_addr", ""), /400: `client` is missing/],
  ] as const) {
    await t.test(`reports with ${mistake} raise a trouble`, async () => {
      await frankfurt.serve(wrong);
      for (const _ of range(10)) await sendReport(CLIENTS.de);
      await awaitCause(ns1, cause);
    });
  }

  await t.test("a wrong policy for the measurement targets raises a trouble", async () => {
    await frankfurt.serve(proxy.replace("policy=www.example.org", "policy=www"));
    for (const _ of range(5)) await fetch(`http://${FRANKFURT}/azimuth/targets`);
    await awaitCause(ns1, /404: there is no policy "www"/);
  });

  await t.test(
    "the troubles of a follower with its API on loopback are visible on other servers",
    async () => {
      const join = splitCommand(/azimuth join .*/.exec(await run("azimuth invite follower"))![0]);
      const own = ["--name", "ns2", "--listen", "127.0.0.1:5300", "--api", "127.0.0.1:8444"];
      const ns2 = await setUpServer(t, [...join, ...own], { "latencies.csv": OWN_LATENCIES });
      const local = composeProxy(ns2).replaceAll(`${NS1}:8443`, "127.0.0.1:8444");

      await frankfurt.serve(local.replace(/.*Authorization.*/, ""));
      for (const _ of range(5)) assert.equal((await sendReport(CLIENTS.de)).status, 401);
      await awaitCause(ns2, /401: they have no token/);

      await frankfurt.serve(local);
      assert.equal((await fetch(`http://${FRANKFURT}/azimuth/beacon.js`)).status, 200);
      for (const _ of range(10)) {
        const { text } = await sendReport(CLIENTS.de, {}, ["fra", "iad"]);
        assert.deepEqual(JSON.parse(text), { ok: true, reasons: ['There is no POP "fra".'] });
      }
      await awaitCause(ns2, /lost\nreports name "fra", .*; the POPs are frankfurt, iad$/);
      await until("the voter lists it", async () => {
        const { troubles } = await read("troubles?scope=cluster");
        return troubles.find(({ id }) => id === "browser-reports")?.servers.includes("ns2");
      });

      for (const i of range(10)) await sendReport(i % 2 === 0 ? CLIENTS.de : CLIENTS.us);
      await awaitCause(ns2, /"fra"/, assert.doesNotMatch);
      await ns2.run("azimuth stop");
    },
  );
  await browser.context().browser()!.close();
}

/** Checks the manual's recipes for measurements by agents, on a host and in a container. */
async function testAgents(t: TestContext, ns1: Tutorial): Promise<void> {
  const { site, run, frankfurt, washington } = ns1;
  const install = async (name: string, words: readonly string[], under: string[] = []) => {
    const all = [...words, "--config", site.path(`${name}/agent.yaml`)];
    const command = runAzimuth(site, all, site.folder, "ignore", under);
    const code = await command.ended;
    const pid = Number(/kill (\d+)/.exec(command.stdout())?.[1]);
    const stop = stopAtEnd(site, () => (pid > 0 ? pid : null));
    assert.equal(code, 0, command.stderr());
    return { stop, out: command.stdout(), err: command.stderr() };
  };
  const openConnection = async (host: string, localAddress: string): Promise<void> => {
    const socket = connect({ host, port: 80, localAddress }).on("error", () => {});
    t.after(() => socket.destroy());
    await once(socket.resume(), "connect");
    socket.write("GET /ping HTTP/1.1\r\nHost: www.example.org\r\n\r\n");
    await once(socket, "data");
  };
  const recipe = splitCommand(quote("install-agent TOKEN\n").replace("TOKEN", AGENT_TOKEN));
  let stopHostAgent = (): void => {};

  await t.test("an agent measures the connections of its machine", async () => {
    await openConnection(FRANKFURT, CLIENTS.de);
    const { stop, out, err } = await install("host", recipe);
    stopHostAgent = stop;
    assert.match(out, /Client networks in its last measurement: [1-9]/);
    assert.equal(err, "");
    await run(quote("load=agent").split("\n")[1]!);
    await awaitMeasurement(ns1, { pop: "frankfurt", source: "agents", region: "net/de" });
  });

  await t.test(
    "an agent in a container's namespace measures the connections of that container",
    async () => {
      await openConnection(WASHINGTON, CLIENTS.us);
      const line = quote("nsenter").replace(/"\$\(docker .*\)"/, String(washington.pid));
      const [under, command] = line.replace("TOKEN", AGENT_TOKEN).split(/(?=azimuth)/);
      const { err } = await install("container", splitCommand(command!), under!.trim().split(" "));
      assert.equal(err, "");
      await awaitMeasurement(ns1, { pop: "iad", source: "agents", region: "net/us" });
    },
  );

  await t.test("install-agent warns if it cannot see the web server", async () => {
    const alone = await install("a", [...recipe, "--listen", "*:8081", "--ports", "8000"]);
    assert.match(alone.err, /warning: .* nothing listens on port 8000 .* container/);
    alone.stop();

    const script = 'process.title = "docker-proxy"; net.createServer().listen(8000, console.log)';
    const forwarder = spawn(process.execPath, ["-e", script]);
    t.after(() => forwarder.kill());
    await once(forwarder.stdout, "data");
    const beside = await install("b", [...recipe, "--listen", "127.0.0.1:8082", "--ports", "8000"]);
    assert.match(beside.err, /warning: docker-proxy passes the clients on to a container/);
    assert.match(beside.err, /warning: name servers on other machines cannot reach/);
    beside.stop();
  });

  await t.test("a rotated log raises a trouble until the agent is in the group adm", async () => {
    const moveLog = (text: string) => text.replaceAll("/var/log/nginx", frankfurt.folder);
    await frankfurt.serve("", moveLog(quote("log_format")));
    await openConnection(FRANKFURT, CLIENTS.at);
    chownSync(`${frankfurt.folder}/rtt.log`, 0, ADM);
    chmodSync(`${frankfurt.folder}/rtt.log`, 0o640);

    const settings = "tokenFile: token\nintervalMs: 500\n";
    site.write("log/token", AGENT_TOKEN);
    site.write("log/agent.yaml", settings + moveLog(quote("latencies: command")));
    const startAgent = (groups: string) => {
      const user = ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, groups];
      return runAzimuth(site, ["agent", "log/agent.yaml"], site.folder, "ignore", user);
    };
    stopHostAgent();
    await untilPasses("its port is free", () => assert.rejects(fetch(`http://${FRANKFURT}:8080`)));
    const locked = startAgent("--clear-groups");
    await untilPasses("the trouble has the cause", async () =>
      assert.match(
        await readTroubles(ns1, "endpoint-latencies"),
        /agent of www.example.org\/frankfurt-1 .*\n.*tail: .*rtt.log.*Permission denied/,
        locked.stderr(),
      ),
    );

    locked.child.kill();
    await locked.ended;
    startAgent(`--groups=${/SupplementaryGroups=(\w+)/.exec(quote("[Service]"))![1]}`);
    await awaitMeasurement(ns1, { pop: "frankfurt", source: "agents", region: "net/at" });
    await until("the trouble ends", async () => !(await readTroubles(ns1, "endpoint-latencies")));
  });
}

/** Adds all that the recipes put into azimuth.yaml at once, because each change of the map takes seconds. */
async function applyFile({ site, run }: Tutorial): Promise<void> {
  site.write("latencies.csv", OWN_LATENCIES);
  site.write("keys/load", AGENT_TOKEN);

  const { maps } = parse(quote("latencies.csv"));
  maps.world.networks = NETWORKS;
  const loads = quote("loads:").replace(/\/run\/credentials\S+/, site.path("keys/load"));
  const text = readFileSync(site.configFile, "utf8").replace("node:\n", "$&  location: EU/DE\n");
  site.replace("azimuth.yaml", `${text}${loads}maps: ${JSON.stringify(maps)}\n`);
  await run(quote("load=agent").split("\n")[0]!);
}

if (isAlone) {
  test("the latency recipes work on the tutorial's server", async (t) => {
    const ns1 = await startTutorial(t);
    await ns1.run(quote("learn=on"));
    await applyFile(ns1);

    await t.test("latencies are read from a file of measurements", () =>
      untilPasses("explain has them", async () => {
        const text = await ns1.run("azimuth explain www.example.org --subnet 85.214.0.0/24");
        assert.match(text, /iad .* 95 ms, by /);
      }),
    );
    await testBrowsers(t, ns1);
    await testAgents(t, ns1);
    await t.test("a name server with a known location measures latency with its probes", () =>
      awaitMeasurement(ns1, { source: "probes", region: "EU/DE" }),
    );
  });
} else {
  const skip = netnsReason() || skipBrowser || skipWithout("nginx", "ss", "nsenter", "setpriv");
  longTest("the recipes of the page on latency work as they are written", { skip }, async (t) => {
    const addresses = [NS1, FRANKFURT, CDN, ...Object.values(CLIENTS)];
    const { code, text } = await runAlone(t, import.meta.filename, addresses);
    assert.equal(code, 0, text);
  });
}
