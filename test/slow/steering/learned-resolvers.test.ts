// SPDX-License-Identifier: Apache-2.0
/**
 * Browsers show where the users of a resolver are: Chromium with the script of docs/latency.md, unbound as
 * the resolver of its machine, and Azimuth behind it. All of them are in a network namespace, so that the
 * browser asks this resolver as it would ask any other.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { isMessage, readMessage } from "../../../src/dns/protocol/message.ts";
import { askUdp } from "../../../src/runtime/net/ask-udp.ts";
import { openBrowser, skipBrowser } from "../../support/browser.ts";
import {
  createSite,
  httpRequest,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { isAlone, netnsReason, runAlone } from "../../support/netns.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";

const RESOLVER = "198.51.100.53";
/** Enough for 20 of 64 checksums to differ. */
const USERS = 40;

const noUnbound = findDaemon("unbound") === null && "unbound is not installed";
const skip = isAlone || skipBrowser || noUnbound || netnsReason();

test("in a separate network namespace, a browser reveals its resolver", { skip }, async (t) => {
  const { code, text } = await runAlone(t, fileURLToPath(import.meta.url), [`${RESOLVER}/32`]);
  assert.equal(code, 0, text);
});

test("clients of a resolver go to the POP of its users", {
  skip: !isAlone && "runs inside the test above",
}, async (t) => {
  const site = createSite(t, {
    node: { listen: ["127.0.0.1:5300"], reportAgent: "who.example.org" },
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    pools: {
      www: {
        endpoints: { f: { pop: "fra", v4: "192.0.2.1" }, i: { pop: "iad", v4: "192.0.2.2" } },
      },
    },
    maps: { world: { country: "default", default: "NA/US", resolvers: "learned" } },
    policies: { www: { pool: "www" } },
    zones: { "example.org": { file: "org", steer: { www: "www" } } },
  });
  site.write("org", zoneText(1, '*.who TXT "-"'));
  const { daemon } = await startTestDaemon(site);
  await startUnbound(site);
  assert.equal(await addressOf("www.example.org."), "192.0.2.2");

  const url = daemon.api.find((one) => one.startsWith("http://"))!;
  const page = await startPage(t, url);
  const browser = await openBrowser(site);
  await browser.goto(page);
  const list = site.path("state/resolvers-world.csv");
  await until("the list is written", () => existsSync(list));
  assert.match(readFileSync(list, "utf8"), /^198\.51\.100\.0\/24,EU\/DE,\d{4}-\d\d-\d\d\n$/);
  await until(
    "the list is used",
    async () => (await addressOf("www.example.org.")) === "192.0.2.1",
  );
});

/** A page with many frames, each as if it were in another network in Germany. */
async function startPage(t: TestContext, api: string): Promise<string> {
  let users = 0;
  const frames = Array.from({ length: USERS }, (_, i) => `<iframe src="/frame${i}"></iframe>`);
  const script = '<script defer src="/azimuth/beacon.js" data-resolver="who.example.org"></script>';
  const server = createServer((request, reply) => {
    const give = (type: string, text: string) => {
      reply.setHeader("content-type", type);
      reply.end(text);
    };
    const { url = "" } = request;
    if (url === "/") give("text/html", `<!doctype html>${frames.join("")}`);
    else if (url.startsWith("/frame")) give("text/html", `<!doctype html>${script}`);
    else if (url === "/azimuth/beacon.js") {
      void httpRequest(`${api}/beacon.js`).then(({ text }) => give("text/javascript", text));
    } else if (url === "/azimuth/latencies") {
      users += 1;
      const client = `85.214.${users}.7`;
      request.setEncoding("utf8").once("data", (body) => {
        const path = `${api}/api/v1/latencies?client=${client}`;
        void httpRequest(path, "POST", undefined, JSON.parse(body)).then(() => reply.end());
      });
    } else reply.writeHead(404).end();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as { port: number }).port}/`;
}

/** As public resolvers do: it asks for no more of a name than needed, and in letters of both cases. */
async function startUnbound(site: Site): Promise<void> {
  site.write(
    "unbound.conf",
    `server:
  directory: "${site.folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  outgoing-interface: ${RESOLVER}
  do-not-query-localhost: no
  use-caps-for-id: yes
  qname-minimisation: yes
  cache-max-ttl: 0
  use-syslog: no
  module-config: "iterator"
stub-zone:
  name: example.org
  stub-addr: 127.0.0.1@5300
remote-control:
  control-enable: no
`,
  );
  const args = ["-d", "-c", site.path("unbound.conf")];
  const child = spawn(findDaemon("unbound")!, args, { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
  await until("unbound answers", () => addressOf("ns1.example.org."));
}

async function addressOf(name: string): Promise<string | null> {
  const query = composeQuery({ name, type: "A", rd: true });
  const reply = await askUdp({ host: "127.0.0.1", port: 53 }, query, 2000);
  const message = reply === null ? null : readMessage(reply);
  if (message === null || !isMessage(message)) return null;
  const [answer] = message.answers;
  return answer === undefined ? null : [...answer.rdata].join(".");
}
