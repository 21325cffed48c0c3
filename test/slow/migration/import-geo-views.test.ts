// SPDX-License-Identifier: Apache-2.0
/** A real BIND with views beside its import, asked from many addresses in a network namespace of their own. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import type { Message } from "../../../src/dns/protocol/message.ts";
import { createSite, PATIENCE_MS, type Site, until } from "../../support/daemon.ts";
import { parse, rdataOf } from "../../support/daemon-client.ts";
import { isLong } from "../../support/long.ts";
import {
  createAsker,
  describeReply,
  writeDatabase,
  writeView,
} from "../../support/migration/bind-views.ts";
import { bothServe, startImported } from "../../support/migration/imported.ts";
import { isAlone, netnsReason, runAlone } from "../../support/netns.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { runVerb } from "../../support/verbs.ts";

const SOURCES = [
  ...["11.0.0.1", "11.0.5.1", "11.1.0.1", "11.2.0.1", "11.9.0.1", "12.0.0.1", "12.1.0.1"],
  ...["13.0.0.1", "13.1.0.1", "13.2.0.1", "14.0.0.1", "15.1.0.1", "15.2.0.1", "16.0.0.1"],
  ...["10.1.0.1", "2a00:100::1", "2a00:200::1", "2600:100::1", "2400::1"],
];
/** Nothing else listens in the namespace. */
const PORT = 5353;
const REFUSED = 5;

async function askFrom(source: string, port: number, name: string, type: string): Promise<Message> {
  const isV6 = source.includes(":");
  const socket = createSocket(isV6 ? "udp6" : "udp4").bind(0, source);
  try {
    await once(socket, "listening");
    socket.send(composeQuery({ name, type }), port, isV6 ? "::1" : "127.0.0.1");
    const [reply] = await once(socket, "message", { signal: AbortSignal.timeout(PATIENCE_MS) });
    return parse(reply);
  } finally {
    socket.close();
  }
}

async function startBind(site: Site, statements: string) {
  site.write(
    "named.conf",
    `options { directory "${site.folder}"; geoip-directory "${site.folder}"; pid-file none;
       session-keyfile none; recursion no; dnssec-validation no; notify no; allow-transfer { none; };
       allow-query { 0.0.0.0/0; ::0/0; };
       listen-on port ${PORT} { 127.0.0.1; }; listen-on-v6 port ${PORT} { ::1; }; };
     controls { };\n${statements}`,
  );
  const child = spawn(findDaemon("named")!, ["-g", "-n", "1", "-c", site.path("named.conf")]);
  site.atEnd(() => stopDaemon(child));
  let log = "";
  child.stderr.on("data", (text) => {
    log += text;
  });
  await until("BIND has loaded its zones", () => child.exitCode !== null || / running\n/.test(log));
  assert.equal(child.exitCode, null, log);
  return child;
}

/**
 * Starts BIND with geographic views and its import, and compares their answers for many clients.
 */
async function compareWithServer(t: TestContext): Promise<void> {
  const site = createSite(t, { zones: {} });
  writeDatabase(site);
  const view = (name: string, clients: string, last: number, more = "") =>
    writeView(
      site,
      name,
      clients,
      `www ${last} A 192.0.2.${last}\n@ MX 10 mx${last}.example.net.\ncdn CNAME ${name}.example.net.
*.wild TXT ${name}\nto CNAME www\nplain A 192.0.2.9\n${more}`,
    );
  await startBind(
    site,
    `acl carriers { !15.1/16; 14/7; 2a00:200::/23; }; acl germany { geoip country DE; };\n${[
      view("texas", "!{ !geoip country US; any; }; geoip region TX;", 10),
      view("munich", 'geoip city "Munich";', 20, "www 20 A 192.0.2.21"),
      view("europe", "!11.0.5/24; !geoip country FR; geoip continent EU;", 30, "www AAAA ::30"),
      view("listed", "carriers; germany;", 40),
      view("asia", "geoip continent AS;", 50),
      view("world", "any;", 60, "www AAAA ::60"),
    ].join("")}`,
  );

  const listen = ["127.0.0.1:5300", "[::1]:5300"];
  const { notes, v4 } = await startImported(site, "bind", site.path("named.conf"), { listen });
  assert.match(notes, /Zones: 1 exact, 0 not exact, 0 lost/);
  await bothServe(v4, PORT, ["example.org"]);

  const seen = new Set<string>();
  for (const source of SOURCES) {
    for (const label of ["", "www.", "cdn.", "a.wild.", "to.", "plain.", "none."]) {
      for (const type of ["A", "AAAA", "MX", "TXT", "CNAME"]) {
        const name = `${label}example.org.`;
        const theirs = describeReply(await askFrom(source, PORT, name, type));
        const ours = describeReply(await askFrom(source, 5300, name, type));
        assert.equal(ours, theirs, `${name} ${type} from ${source}`);
        if (label === "cdn.") seen.add(theirs);
      }
    }
  }
  assert.equal(seen.size, 6, "every view has clients");
}

const LEAVES = [
  ...["geoip continent EU", "geoip continent AS", "geoip country DE", "geoip country us"],
  ...["geoip country CY", "geoip region TX", 'geoip city "Berlin"', "11/8", "11.0.5/24", "12/6"],
  ...["14/7", "15.1/16", "10/8", "2a00::/12", "2a00:100::/32", "0.0.0.0/0", "::/0", "any", "none"],
  "key k",
];
const { list: matchLists } = fc.letrec<{ list: string; element: string }>((tie) => ({
  list: fc
    .array(tie("element"), { minLength: 1, maxLength: 3 })
    .map((elements) => elements.join(" ")),
  element: fc
    .tuple(
      fc.constantFrom("", "", "!"),
      fc.oneof(
        { maxDepth: 2 },
        { weight: 4, arbitrary: fc.constantFrom(...LEAVES) },
        { weight: 1, arbitrary: tie("list").map((inner) => `{ ${inner} }`) },
      ),
    )
    .map(([sign, element]) => `${sign}${element};`),
}));

/** A client gets its view if that was converted. Nobody gets one that was not. */
async function compareDrawnLists(t: TestContext): Promise<void> {
  const site = createSite(t, {});
  writeDatabase(site);
  const key = `key k { algorithm hmac-sha256; secret "${Buffer.alloc(32).toString("base64")}"; };\n`;
  const draws = fc.sample(fc.array(matchLists, { minLength: 4, maxLength: 4 }), {
    seed: 1,
    numRuns: isLong ? 150 : 6,
  });

  let steeredCount = 0;
  for (const lists of draws) {
    const views = [...lists, "any;"].map((list, i) =>
      writeView(site, `v${i}`, list, `www TXT v${i}`),
    );
    const bind = await startBind(site, key + views.join(""));
    const { out, err } = await runVerb(site, "import", "bind", "named.conf");
    site.write("imported.yaml", out);
    const ask = createAsker(site.path("imported.yaml"));
    const isContradictory = err.includes("and then excludes it");
    const shut = [...err.matchAll(/view (v\d) is not mapped/g)].map(([, name]) => `"${name}"`);

    for (const source of SOURCES) {
      const reply = await askFrom(source, PORT, "www.example.org.", "TXT");
      const [theirs = ""] = rdataOf(reply.answers);
      const [ours = ""] = rdataOf(ask(source, "www.example.org.", "TXT").answers);
      const context = `from ${source}:\n${views.join("")}${err}${out}`;
      assert.ok(!shut.includes(ours), context);
      if (reply.rcode === REFUSED || shut.includes(theirs) || isContradictory) continue;
      assert.equal(ours, theirs, context);
    }
    if (out.includes("policies:")) steeredCount += 1;
    await stopDaemon(bind);
  }
  assert.ok(steeredCount >= draws.length / 3, `${steeredCount} draws were steered`);
}

async function compareContradiction(t: TestContext): Promise<void> {
  const site = createSite(t, {});
  writeDatabase(site);
  const views = ["12/6; !{ 12/6; };", "any;"].map((list, i) =>
    writeView(site, `v${i}`, list, `www TXT v${i}`),
  );
  const bind = await startBind(site, views.join(""));
  const reply = await askFrom("12.0.0.1", PORT, "www.example.org.", "TXT");
  await stopDaemon(bind);
  assert.deepEqual(rdataOf(reply.answers), ['"v1"']);

  const { err } = await runVerb(site, "import", "bind", "named.conf");
  assert.match(err, /view v0: match-clients accepts 12\.0\.0\.0\/6 and then excludes it/);
  assert.match(err, /Zones: 0 exact, 1 not exact/);
}

if (isAlone) {
  test("geographic views answer as in BIND", compareWithServer);
  test("random match lists choose the same view as BIND", compareDrawnLists);
  test("a list that BIND does not decide by its first match is reported", compareContradiction);
} else {
  const skip = netnsReason() || (findDaemon("named") === null && "no BIND here");
  test("imported views match those of a real BIND", { skip }, async (t) => {
    const { code, text } = await runAlone(t, import.meta.filename, SOURCES);
    assert.equal(code, 0, text);
  });
}
