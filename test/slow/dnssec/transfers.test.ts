// SPDX-License-Identifier: Apache-2.0
/** Secondaries of a steered zone that Azimuth signs: other people's verifiers check what they have. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { SAVED_TABLE_NAME } from "../../../src/runtime/dataplane/saved/saved-name.ts";
import { DAY_SECS } from "../../../src/steering/resource/signing.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { isLong, longTest, skipUnlessLong } from "../../support/long.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const APEX = "example.org.";
const missing = ["nsd", "knotd", "dig", "ldns-verify-zone", "dnssec-verify"].find(
  (name) => findDaemon(name) === null,
);
const options = { skip: missing !== undefined && `needs ${missing}` };

async function run(name: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(findDaemon(name)!, args, { timeout: 60_000 })).stdout;
}

/** Sorted lines with single spaces; none if the zone is not given. */
async function transferOf(port: number): Promise<string[]> {
  // It is asked again and again, and each time starts a program.
  await pause(200);
  const args = ["@127.0.0.1", "-p", `${port}`, APEX, "AXFR", "+onesoa", "+noall", "+answer"];
  const lines = (await run("dig", ...args).catch(() => "")).replace(/[ \t]+/g, " ").split("\n");
  return lines.filter((line) => /^[^;]/.test(line)).sort();
}

const soaOf = (lines: readonly string[]) => lines.find((line) => line.includes(" IN SOA ")) ?? "";
const serialOf = (lines: readonly string[]): number => Number(soaOf(lines).split(" ")[6]);
const has = (pattern: RegExp) => (lines: readonly string[]) =>
  lines.some((one) => pattern.test(one));

async function verify(site: Site, lines: readonly string[]): Promise<void> {
  const others = lines.filter((line) => line !== soaOf(lines));
  site.write("transferred/zone", `${[soaOf(lines), ...others].join("\n")}\n`);
  await run("ldns-verify-zone", site.path("transferred/zone"));
  await run("dnssec-verify", "-z", "-o", APEX, site.path("transferred/zone"));
}

const RECORDS = [
  "www HTTPS 1 . ipv4hint=auto ipv6hint=auto",
  "fixed HTTPS 1 ns1 ipv4hint=auto",
  "child NS ns.child",
  "ns.child A 192.0.2.99",
];

const endpoint = (n: number, more: object = {}) => ({
  pop: "fra",
  v4: `192.0.2.${n}`,
  records: { MX: `${n} Mail${n}.example.net.` },
  ...more,
});

/** Starts a server with a signed, steered zone, and helpers that verify a secondary's copy. */
async function createStory(t: TestContext, kind: "nsd" | "knot", denial: string) {
  const [own, other] = [await freePort(), await freePort()];
  const sections = (endpoints: object, signing: object = {}) => ({
    node: { listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: {
      web: { endpoints },
      cdn: { endpoints: { a: { pop: "fra", target: "cdn.example.net" } } },
    },
    policies: {
      web: { pool: "web", answers: 2, ttlSecs: 30, ttlMaxSecs: 600 },
      cdn: { pool: "cdn" },
    },
    remotes: { other: { addresses: [`127.0.0.1:${other}`] } },
    signing: { own: { denial, ...signing } },
    zones: {
      [APEX]: {
        file: "zone",
        dnssec: "own",
        transferSteered: "flatten",
        allowTransfer: ["127.0.0.1"],
        notify: ["other"],
        steer: {
          www: { policy: "web", types: ["A", "AAAA", "MX"] },
          "*.any": "web",
          cdn: { policy: "cdn", types: ["CNAME"] },
        },
      },
    },
  });
  const site = createSite(t, sections({ a: endpoint(1), b: endpoint(2) }));
  site.write("zone", zoneText(1, ...RECORDS));
  const story = {
    site,
    server: await startTestDaemon(site),
    configure: (...given: Parameters<typeof sections>) => site.configure(sections(...given)),
    /** Waits until both servers have the same zone, for which `isWanted` holds, and verifies it. */
    async settled(what: string, isWanted: (lines: readonly string[]) => boolean) {
      const lines = await until(what, async () => {
        const theirs = await transferOf(other);
        return isWanted(theirs) && `${theirs}` === `${await transferOf(own)}` && theirs;
      });
      await verify(site, lines);
      return lines;
    },
  };
  await until("the zone is signed", async () => has(/ RRSIG A /)(await transferOf(own)));
  const folder = site.path("secondary");
  site.atEnd(
    startSecondary(kind, { folder, apex: APEX, port: other, primaryPort: own, key: null }),
  );
  return story;
}

for (const [kind, denial] of [
  ["nsd", "nsec"],
  ["knot", "nsec3"],
] as const) {
  test(
    `${kind} follows edits, pools and renewals by NOTIFY and IXFR: ${denial}`,
    kind === "knot" && !isLong ? { skip: skipUnlessLong } : options,
    async (t) => {
      const story = await createStory(t, kind, denial);
      const { site, settled, configure } = story;
      const first = await settled("the first transfer", has(/^www\S+ 30 IN A 192\.0\.2\.2$/));
      assert.ok(has(/^www\S+ 30 IN HTTPS 1 \. ipv4hint=192\.0\.2\.1,192\.0\.2\.2$/)(first));
      assert.ok(!has(/AAAA/)(first), "no chain lists a type that is not there");

      site.replace("zone", zoneText(2, ...RECORDS, "new TXT edited"));
      await settled("the edit", has(/ TXT "edited"/));
      const wider = { a: endpoint(1), c: endpoint(3, { v6: "2001:db8::3" }) };
      configure(wider);
      const changed = await settled("the pool", has(/^\*\.any\S+ 30 IN AAAA 2001:db8::3$/));
      assert.ok(!has(/192\.0\.2\.2\b/)(changed));
      configure({ a: endpoint(1) });
      await settled(
        "the last IPv6 address is gone",
        (lines) => lines.length > 0 && !has(/AAAA/)(lines),
      );

      configure(wider, { validityDays: 1, renewDays: 10 / DAY_SECS });
      const expiryOf = (lines: readonly string[]) =>
        lines.find((line) => /^www\S+ 30 IN RRSIG AAAA /.test(line))?.split(" ")[8] ?? "";
      const isShort = (lines: readonly string[]) =>
        expiryOf(lines) !== "" &&
        expiryOf(lines) < first.find((one) => / RRSIG /.test(one))!.split(" ")[8]!;
      const before = await settled("shorter signatures", isShort);
      const renewed = await settled("a renewal", (lines) => expiryOf(lines) > expiryOf(before));
      assert.ok(serialOf(renewed) > serialOf(before));

      const metrics = await story.server.metrics();
      assert.equal(metrics.get('azimuth_journal_total{event="restarted"}'), 0);
      assert.ok(metrics.get('azimuth_transfers_out_total{result="ixfr"}')! >= 5);
    },
  );
}

test(
  "the serial of a changed pool does not decrease on a start without the table",
  options,
  async (t) => {
    const story = await createStory(t, "nsd", "nsec");
    const { site, settled, configure } = story;
    const first = await settled("the first transfer", has(/ A 192\.0\.2\.2$/));
    configure({ a: endpoint(1) });
    const changed = await settled(
      "the row has passed it",
      (lines) => serialOf(lines) > serialOf(first) + 1,
    );
    await story.server.stop();
    rmSync(site.path(`state/${SAVED_TABLE_NAME}`), { force: true });
    await startTestDaemon(site);
    const again = await settled("the same zone", (lines) => lines.length > 0);
    assert.ok(serialOf(again) >= serialOf(changed));
  },
);

test("a secondary replaces the signatures of its primary, also after IXFR", options, async (t) => {
  const [old, own] = [await freePort(), await freePort()];
  const zone = { dnssec: "own", allowTransfer: ["127.0.0.1"] };
  const primary = createSite(t, {
    node: { listen: [`127.0.0.1:${old}`, "[::1]:0"] },
    remotes: { next: { addresses: [`127.0.0.1:${own}`] } },
    signing: { own: { denial: "nsec3" } },
    zones: { [APEX]: { ...zone, file: "zone", notify: ["next"] } },
  });
  primary.write("zone", zoneText(1));
  const first = await startTestDaemon(primary);
  await until("it is signed", async () => has(/ RRSIG /)(await transferOf(old)));
  const sections = (dnssec?: object) => ({
    node: { listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    remotes: { old: { addresses: [`127.0.0.1:${old}`] } },
    signing: { own: { ...dnssec } },
    zones: { [APEX]: { ...zone, primaries: ["old"], dnssec: dnssec && "own" } },
  });
  const site = createSite(t, sections());
  await startTestDaemon(site);
  await until("it is served as it comes", async () => has(/ NSEC3 /)(await transferOf(own)));

  const resigned = async (pattern: RegExp): Promise<void> => {
    const lines = await until(`${pattern}`, async () => {
      const now = await transferOf(own);
      assert.ok(has(/ RRSIG SOA /)(now));
      return has(pattern)(now) && now;
    });
    assert.ok(!has(/NSEC3/)(lines));
    assert.equal(lines.filter((line) => / IN DNSKEY /.test(line)).length, 2);
    await verify(site, lines);
  };
  site.configure(sections({ replaceSignatures: true }));
  await resigned(/ IN NSEC /);
  const wholes = async () =>
    (await first.metrics()).get('azimuth_transfers_out_total{result="axfr"}');
  const before = await wholes();
  primary.replace("zone", zoneText(2, "new TXT edited"));
  await resigned(/ TXT "edited"/);
  assert.equal(await wholes(), before);

  await runVerb(site, "dnssec", "forget", APEX, "--force");
  site.configure(sections());
  await runVerb(site, "reload");
  await until("it is handed back", async () => has(/ NSEC3 /)(await transferOf(own)));
  site.configure(sections({ replaceSignatures: true }));
  await until("it lacks keys", async () =>
    /DNSSEC_/.test((await runVerb(site, "zones", "--json")).out),
  );
  assert.ok(has(/ RRSIG SOA /)(await transferOf(own)), "it is never unsigned");
});

test("replaced signatures are bogus until the parent has their DS", options, async (t) => {
  const [old, own] = [await freePort(), await freePort()];
  const at = `127.0.0.1:${old}`;
  const signed = { file: "zone", dnssec: "own", allowTransfer: ["127.0.0.1"] };
  const primary = createSite(t, {
    node: { listen: [at, "[::1]:0"] },
    signing: { own: {} },
    zones: { [APEX]: signed, org: { file: "parent" } },
  });
  primary.write("zone", zoneText(1));
  primary.write("parent", zoneText(1, "example NS ns.invalid."));
  await startTestDaemon(primary);
  /** Gives the parent a DS for each key that this server has in the zone. */
  const publish = async (port: number): Promise<void> => {
    const lines = await until("it has keys", async () => {
      const now = await transferOf(port);
      return has(/ IN DNSKEY /)(now) && now;
    });
    primary.write("keys", lines.filter((line) => / IN DNSKEY /.test(line)).join("\n") + "\n");
    const records = await run("dnssec-dsfromkey", "-2", "-f", primary.path("keys"), APEX);
    await runVerb(
      primary,
      "record",
      "set",
      "org",
      "example",
      "DS",
      ...records.match(/(?<=DS ).*/g),
    );
  };
  await publish(old);
  const sections = (dnssec?: string, parentCheckSecs = 3600) => ({
    node: { watch: false, listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    remotes: { old: { addresses: [at] } },
    signing: {
      own: { replaceSignatures: true, providers: [at], parents: [at], parentCheckSecs },
    },
    zones: { [APEX]: { primaries: ["old"], dnssec, allowTransfer: ["127.0.0.1"] } },
  });
  const site = createSite(t, sections());
  await startTestDaemon(site);
  site.configure(sections("own"));
  assert.match((await runVerb(site, "reload")).out, /validators reject the new signatures/);
  const status = async () => (await runVerb(site, "dnssec", "status", APEX)).out;
  await until("it is bogus", async () =>
    /validators reject the zone.* added/s.test(await status()),
  );
  await publish(own);
  site.configure(sections("own", 1));
  await runVerb(site, "reload");
  await until("it is accepted", async () => !/validators reject/.test(await status()));
});

longTest("signatures are replaced when a primary that was down returns", options, async (t) => {
  const [old, own] = [await freePort(), await freePort()];
  const parent = createSite(t, { zones: { org: { file: "zone" } } });
  parent.write("zone", zoneText(1, "example NS ns.invalid."));
  const parents = [`127.0.0.1:${(await startTestDaemon(parent)).v4.port}`];
  const allowTransfer = ["127.0.0.1"];
  const primary = createSite(t, {
    node: { listen: [`127.0.0.1:${old}`, "[::1]:0"] },
    signing: { own: { denial: "nsec3", parents } },
    zones: { [APEX]: { file: "zone", dnssec: "own", allowTransfer } },
  });
  primary.write("zone", "@ 60 SOA ns.invalid. host 1 2 2 86400 60\n@ 60 NS ns.invalid.\n");
  const first = await startTestDaemon(primary);
  const sections = (dnssec?: string) => ({
    node: { watch: false, listen: [`127.0.0.1:${own}`, "[::1]:0"] },
    remotes: { old: { addresses: [`127.0.0.1:${old}`] } },
    signing: { own: { replaceSignatures: true, parents } },
    zones: { [APEX]: { primaries: ["old"], dnssec, allowTransfer } },
  });
  const site = createSite(t, sections());
  const secondary = await startTestDaemon(site);
  await until("it is served as it comes", async () => has(/ NSEC3 /)(await transferOf(own)));
  await first.stop();
  site.configure(sections("own"));
  const reloadWarns = () =>
    until("a reload says what is left", async () => {
      const { code, out, err } = await runVerb(site, "reload");
      assert.equal(code, 0, err);
      return /replaced after the next transfer/.test(out);
    });
  await reloadWarns();
  await secondary.stop();
  await startTestDaemon(site);
  await reloadWarns();
  const returned = await startTestDaemon(primary);
  await until("it is signed here", async () => has(/ IN NSEC /)(await transferOf(own)));
  // A transfer during the reload would be refused, as the warning says, and fail the reload.
  await returned.stop();
  site.configure(sections());
  assert.match((await runVerb(site, "reload")).out, /refused until `azimuth dnssec forget`/);
});
