// SPDX-License-Identifier: Apache-2.0
/**
 * A zone with `dnssec` and steered names before unbound, BIND, PowerDNS Recursor and Knot Resolver. They
 * must find every answer secure while endpoints fail and return, pools change and signatures are renewed.
 */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askSigned, dsOf, keysOf, validate } from "../../support/dnssec/validate.ts";
import { noValidators, startValidator, VALIDATORS } from "../../support/dnssec/validators.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { freePort } from "../../support/ports.ts";

const APEX = "cdn.test";
const ZONE = zoneText(
  1,
  "alias CNAME www",
  "www TXT beside",
  "site HTTPS 1 www alpn=h2 ipv4hint=auto ipv6hint=auto",
  "a.b.c TXT deep",
  "plain NS ns.plain",
  "ns.plain A 192.0.2.4",
);
const TTL = { ttlSecs: 1, ttlDegradedSecs: 1, negativeTtlSecs: 1, slowStartSecs: 0 };

/** Builds a configuration with a signed zone and several kinds of steered names. */
function sections(denial: string, probePort: number, extra = "192.0.2.100") {
  const at = (v4: string, more = {}) => ({ pop: "fra", v4, ...more });
  const many = Array.from({ length: 20 }, (_, i) => [`m${i}`, at(`192.0.2.${i + 1}`)]);
  return {
    pops: { fra: { latitude: 50, longitude: 8 } },
    probes: {
      tcp: {
        kind: "tcp",
        port: probePort,
        intervalMs: 1000,
        timeoutMs: 1000,
        retries: 0,
        rise: 1,
        fall: 1,
      },
    },
    pools: {
      web: {
        probes: ["tcp"],
        endpoints: { a: at("127.0.0.2", { v6: "::1" }), b: at("127.0.0.3") },
      },
      many: { endpoints: { ...Object.fromEntries(many), extra: at(extra) } },
      twins: { endpoints: { a: at("192.0.2.7"), b: at("192.0.2.7"), c: at(extra) } },
      named: { endpoints: { a: { pop: "fra", target: `www.${APEX}.` } } },
    },
    policies: {
      web: { pool: "web", answers: 2, ...TTL },
      many: { pool: "many", answers: 4, ...TTL },
      twins: { pool: "twins", picker: "all", ...TTL },
      named: { pool: "named", ...TTL },
    },
    maps: { world: { default: "EU" } },
    signing: {
      quick: { denial, validityDays: 600 / 86_400, renewDays: 5 / 86_400, dnskeyTtlSecs: 2 },
    },
    zones: {
      [APEX]: {
        file: "zone",
        dnssec: "quick",
        steer: {
          "@": "web",
          www: "web",
          many: "many",
          twins: "twins",
          "*.wild": "web",
          "*.four": "many",
          target: { policy: "named", types: ["CNAME"] },
        },
      },
    },
  };
}

const QUESTIONS = [
  ...["", "www.", "many.", "twins.", "x.wild.", "y.z.four.", "target.", "alias."].flatMap((name) =>
    ["A", "AAAA", "MX"].map((type) => [name, type]),
  ),
  ["www.", "TXT"],
  ["site.", "HTTPS"],
  ["b.c.", "A"],
  ["plain.", "DS"],
  // Its proof has the record of the chain that NODATA for www replaces.
  ["wwwa.", "A"],
  ["a.www.", "AAAA"],
].map(([name, type]) => [name + APEX, type] as const);

/** A machine that probes can reach until it is switched off. */
async function machine(t: TestContext, hosts: readonly string[], port: number) {
  const servers = hosts.map(() => createServer((socket) => socket.destroy()));
  const off = () => servers.map((server) => server.close());
  const on = () => servers.map((server, i) => server.listen(port, hosts[i]));
  t.after(off);
  on();
  return { on, off };
}

for (const denial of ["nsec", "nsec3"]) {
  const name = `validators stay secure through failovers, edits and renewals, with ${denial}`;
  test(name, { skip: noValidators || (denial === "nsec3" && skipUnlessLong) }, async (t) => {
    const probePort = await freePort();
    const first = await machine(t, ["127.0.0.2", "::1"], probePort);
    await machine(t, ["127.0.0.3"], probePort);
    const site = createSite(t, sections(denial, probePort));
    site.write("zone", ZONE);
    const { v4 } = await startTestDaemon(site);
    const keys = await until("it is signed", async () => {
      const found = await keysOf(v4, APEX);
      return found.length > 0 && found;
    });
    const settings = {
      zones: { [APEX]: [v4.port] },
      anchor: { zone: APEX, ds: dsOf(APEX, keys[0]) },
    };
    const validators = [];
    for (const kind of VALIDATORS) {
      validators.push(await startValidator(kind, site.folder, settings));
      site.atEnd(validators.at(-1).stop);
    }
    const allAreSecure = async () => {
      for (const [name, type] of QUESTIONS) {
        assert.equal(validate(await askSigned(v4, name, type), keys), null, `${name} ${type}`);
        for (const { kind, ask, log } of validators) {
          const { verdict } = await ask(name, type);
          assert.equal(
            verdict,
            "secure",
            `${kind}: ${name} ${type} is ${verdict}\n${log().slice(-600)}`,
          );
        }
      }
    };
    /** Every answer on the way there is secure too. */
    const allSee = async (name: string, type: string, wanted: readonly string[]) => {
      for (let round = 0; ; round += 1) {
        await allAreSecure();
        const seen = await Promise.all(validators.map(({ ask }) => ask(`${name}.${APEX}`, type)));
        if (seen.every(({ values }) => values.join() === wanted.join())) return;
        assert.ok(round < 300, `${name} ${type} is ${JSON.stringify(seen)}, not ${wanted}`);
        await new Promise((resolve) => setTimeout(resolve, 200));
      }
    };

    await allSee("www", "A", ["127.0.0.2", "127.0.0.3"]);
    await allSee("www", "AAAA", ["::1"]);
    first.off();
    await allSee("www", "AAAA", []);
    await allSee("x.wild", "AAAA", []);
    await allSee("www", "A", ["127.0.0.3"]);
    first.on();
    await allSee("www", "AAAA", ["::1"]);
    await allSee("x.wild", "AAAA", ["::1"]);
    site.configure(sections(denial, probePort, "192.0.2.200"));
    await allSee("twins", "A", ["192.0.2.200", "192.0.2.7"]);
    const serial = async () => (await askSigned(v4, APEX, "SOA")).answers[0].data.serial;
    for (const before = await serial(); (await serial()) === before; ) await allAreSecure();
    await allAreSecure();
  });
}
