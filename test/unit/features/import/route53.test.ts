// SPDX-License-Identifier: Apache-2.0
/** `azimuth import route53`. The lists have the fields that moto and the API reference show. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { trySteered } from "../../../../src/reconciler/what-if/trial.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { expandPools } from "../../../../src/steering/discovery/pools.ts";
import { iterateSteeredNames } from "../../../../src/steering/resource/steered-names.ts";
import { createSite } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";
import { runVerb } from "../../../support/verbs.ts";

const plain = (name: string, Type: string, ...values: string[]) => ({
  Name: `${name}example.org.`,
  Type,
  TTL: 60,
  ResourceRecords: values.map((Value) => ({ Value })),
});
const routed = (name: string, id: string, last: number | number[], more: object) => ({
  ...plain(`${name}.`, "A", ...[last].flat().map((one) => `192.0.2.${one}`)),
  SetIdentifier: id,
  ...more,
});
const alias = (name: string, DNSName: string, EvaluateTargetHealth: boolean, more = {}) => ({
  Name: `${name}example.org.`,
  Type: "A",
  AliasTarget: { HostedZoneId: "Z1", DNSName, EvaluateTargetHealth },
  ...more,
});
const HEAD = [
  plain("", "SOA", "ns-1.awsdns-01.org. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400"),
  plain("", "NS", "ns-1.awsdns-01.org."),
];
const web = { Type: "HTTPS", IPAddress: "192.0.2.1", Port: 443, ResourcePath: "/up" };
const CHECKS = {
  web: {
    ...web,
    FullyQualifiedDomainName: "example.org",
    RequestInterval: 10,
    FailureThreshold: 2,
  },
  tcp: { Type: "TCP", IPAddress: "192.0.2.1", Port: 25 },
  either: { Type: "CALCULATED", ChildHealthChecks: ["web", "tcp"], HealthThreshold: 1 },
  neither: {
    Type: "CALCULATED",
    ChildHealthChecks: ["web", "tcp"],
    HealthThreshold: 1,
    Inverted: true,
  },
  closed: { Type: "TCP", IPAddress: "192.0.2.1", Port: 25, Inverted: true },
  off: { ...web, Disabled: true },
  out: { ...web, Disabled: true, Inverted: true },
  alarm: { Type: "CLOUDWATCH_METRIC" },
};
const WEB = { HealthCheckId: "web" };
const PAIR = [
  routed("pair", "spare", 2, { Failover: "SECONDARY", HealthCheckId: "tcp" }),
  routed("pair", "main", 1, { Failover: "PRIMARY", ...WEB }),
];

async function convert(
  t: TestContext,
  sets: readonly object[],
  files: Record<string, string> = {},
) {
  const site = createSite(t, {});
  const HealthChecks = Object.entries(CHECKS).map(([Id, HealthCheckConfig]) => ({
    Id,
    HealthCheckConfig,
  }));
  const all = {
    "zone.json": JSON.stringify({ ResourceRecordSets: [...HEAD, ...sets] }),
    "checks.json": JSON.stringify({ HealthChecks }),
    ...files,
  };
  for (const [name, text] of Object.entries(all)) site.write(`export/${name}`, text);
  const { code, out, err } = await runVerb(site, "import", "route53", "export");
  site.write("azimuth.yaml", out);
  /** The lines of `azimuth test`, which must pass. */
  const tested = async (): Promise<string[]> => {
    const done = await runVerb(site, "test", "azimuth.yaml");
    assert.equal(done.code, 0, done.out + done.err);
    return done.out.match(/(?<=^ok +)\S.*/gm)!.map((line) => line.replace(".example.org", ""));
  };
  return { site, code, err, made: parse(out), tested };
}

test("failover: the secondary is a standby, also behind an alias", async (t) => {
  const sets = [...PAIR, alias("", "pair.example.org.", false), plain("\\052.", "TXT", '"a"')];
  const { site, code, err, made, tested } = await convert(t, sets);
  assert.equal(code, 0, err);
  assert.deepEqual(made.policies, {
    pair: { map: "everybody", pools: ["pair-main", "pair-spare"], ttlSecs: 60, slowStartSecs: 0 },
  });
  assert.deepEqual(Object.keys(made.zones["example.org"].steer), ["pair", "@"]);
  const pace = { intervalMs: 10_000, timeoutMs: 6000, retries: 0, rise: 2, fall: 2 };
  const request = {
    kind: "https",
    statuses: ["200-399"],
    path: "/up",
    host: "example.org",
    verify: false,
  };
  assert.deepEqual(made.probes["https-up"], { ...request, ...pace });
  assert.equal(made.pools["pair-spare"].endpoints["192.0.2.2"].probeAddress, "192.0.2.1");
  assert.match(
    readFileSync(site.path(made.zones["example.org"].file), "utf8"),
    /^\*\.example\.org\. 60 IN TXT/m,
  );
  assert.deepEqual(await tested(), [
    "example.org for default: from pair-main",
    "example.org for default while pair-main is down: from pair-spare",
  ]);
  site.write("azimuth.tests.yaml", "survive: pop\n");
  const again = await runVerb(site, "import", "route53", "export");
  assert.deepEqual(
    [again.code, readFileSync(site.path("azimuth.tests.yaml"), "utf8")],
    [0, "survive: pop\n"],
  );
});

test("weights, sets of addresses and multivalue answers are converted", async (t) => {
  const { made, tested } = await convert(t, [
    ...[80, 20, 0].map((Weight, i) => routed("one", `w${i}`, i, { Weight, ...WEB })),
    ...[3, 1, 0].map((Weight, i) => routed("sets", `s${i}`, [10 + i, 20 + i], { Weight, ...WEB })),
    ...[0, 0].map((Weight, i) => routed("zeros", `z${i}`, 30 + i, { Weight })),
    ...[0, 1].map((i) => routed("many", `m${i}`, 40 + i, { MultiValueAnswer: true })),
  ]);
  assert.deepEqual([made.pools.one.endpoints.w0.weight, made.policies.one.picker], [80, "random"]);
  assert.deepEqual(made.policies.sets.shares, {
    "policy:sets-s0": 3,
    "policy:sets-s1": 1,
    "policy:sets-s2": 0,
  });
  assert.equal(made.policies.many.answers, 8);
  assert.deepEqual(await tested(), [
    "many for default: from many",
    "one for default: from one",
    "one for default while one is down: from one-standby",
    "one for default while one/w0 is down: from one/w1",
    "sets for default: from sets-s0 or sets-s1",
    "sets for default while sets-s0, sets-s1 are down: from sets-s2",
    "zeros for default: from zeros",
  ]);
});

test("geolocation fails over to the next larger place, and IP-based routing to the default", async (t) => {
  const cidr = (LocationName: string) => ({
    CidrRoutingConfig: { CollectionId: "c1", LocationName },
  });
  const { made, tested } = await convert(
    t,
    [
      routed("geo", "us", 1, { GeoLocation: { CountryCode: "US" }, ...WEB }),
      routed("geo", "ca", 2, { GeoLocation: { CountryCode: "US", SubdivisionCode: "CA" }, ...WEB }),
      routed("geo", "na", 3, { GeoLocation: { ContinentCode: "NA" } }),
      routed("net", "office", 4, { ...cidr("office"), ...WEB }),
      routed("net", "rest", 5, cidr("*")),
    ],
    {
      "blocks.json": JSON.stringify({
        CidrBlocks: [{ CidrBlock: "198.51.100.0/24", LocationName: "office" }],
      }),
    },
  );
  assert.equal(made.policies.geo.match.default, "no-answer");
  const lines = await tested();
  assert.ok(
    lines.includes("geo for NA/US/CA while geo-ca, geo-us are down: from geo-na"),
    lines.join("\n"),
  );
  assert.ok(lines.includes("net for net/office while net-office is down: from net-rest"));
});

longTest("latency and proximity become the nearest POP, and are called approximated", async (t) => {
  const Coordinates = { Latitude: "48.10", Longitude: "11.60" };
  const { made, err, tested } = await convert(t, [
    ...PAIR,
    alias("fast.", "pair.example.org.", true, { SetIdentifier: "eu", Region: "eu-west-1" }),
    routed("fast", "us", 3, { Region: "us-east-1", ...WEB }),
    routed("near", "munich", 4, { GeoProximityLocation: { Coordinates, Bias: -20 } }),
    routed("near", "tokyo", 5, { GeoProximityLocation: { AWSRegion: "ap-northeast-1" } }),
  ]);
  assert.deepEqual(made.pops["munich-bias-20"], { latitude: 48.1, longitude: 11.6, bias: -20 });
  assert.deepEqual(Object.keys(made.pools.fast.endpoints), ["192.0.2.1", "192.0.2.3"]);
  assert.deepEqual(Object.keys(made.pools["fast-backup"].endpoints), ["192.0.2.2"]);
  assert.match(err, /2 approximated, 0 lost/);
  await tested();
});

test("a failed target keeps its clients unless its health is evaluated", async (t) => {
  const tree = (name: string, evaluates: boolean) => [
    alias(`${name}.`, "pair.example.org.", evaluates, { SetIdentifier: "a", Failover: "PRIMARY" }),
    routed(name, "b", 9, { Failover: "SECONDARY" }),
  ];
  const { tested } = await convert(t, [...PAIR, ...tree("keeps", false), ...tree("moves", true)]);
  const last = (await tested()).filter((line) => line.includes("are down"));
  assert.deepEqual(
    last.map((line) => line.replace(/ .* /, " ")),
    ["keeps keeps-main-unchecked", "moves keeps-b"],
  );
});

test("calculated and disabled health checks are converted, and AWS-only ones are reported", async (t) => {
  const ids = ["either", "off", "out", "alarm", "missing"];
  const { made, err } = await convert(t, [
    ...ids.map((id, i) => routed("www", id, i + 1, { Weight: 1, HealthCheckId: id })),
    alias("lb.", "lb.elb.example.net.", true, { SetIdentifier: "a", Failover: "PRIMARY" }),
    routed("lb", "b", 9, { Failover: "SECONDARY" }),
  ]);
  const at = (last: number, more = {}) => ({ pop: "anywhere", v4: `192.0.2.${last}`, ...more });
  assert.deepEqual(made.pools.www.endpoints, {
    either: at(1, { probes: ["https-up", "tcp-25"], probesUpMin: 1 }),
    off: at(2),
    out: at(3, { drain: true }),
    alarm: at(4, { probes: ["monitor"] }),
    missing: at(5, { probes: ["monitor"] }),
  });
  assert.deepEqual(made.pools["lb-a"].probes, ["monitor"]);
  for (const text of [
    /alarm is of the type CLOUDWATCH/,
    /missing is not in the export/,
    /only AWS knows/,
  ]) {
    assert.match(err, text);
  }
});

test("traffic policies, cycles and private zones are reported as lost", async (t) => {
  const soa = "ns-1536.awsdns-00.co.uk. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400";
  const { code, err } = await convert(
    t,
    [
      { Name: "flow.example.org.", Type: "A", TrafficPolicyInstanceId: "p" },
      alias("loop.", "loop.example.org.", true, { SetIdentifier: "a", Weight: 1 }),
    ],
    { "private.json": JSON.stringify({ ResourceRecordSets: [plain("in.", "SOA", soa)] }) },
  );
  assert.equal(code, 1);
  assert.match(err, /1 not exact, 1 lost\. Names in them: 0 approximated, 2 lost/);
});

test("a truncated or unknown file is reported in one line, and nothing is written", async (t) => {
  for (const text of [
    '{"HealthChecks": [',
    '{"HealthChecks": [], "NextToken": "x"}',
    "{}",
    "a\tb",
    "",
  ]) {
    const { site, code, err, made } = await convert(t, PAIR, { "odd.json": text });
    assert.deepEqual([code, made, existsSync(site.path("azimuth-zones"))], [1, null, false]);
    assert.equal(err.match(/odd\.json: the file is /g)?.length, 1, err);
  }
});

test("an alias of one address family is reported, since its ALIAS answers both", async (t) => {
  const { err } = await convert(t, [
    alias("one.", "lb.example.net.", false),
    alias("both.", "lb.example.net.", false),
    alias("both.", "lb.example.net.", false, { Type: "AAAA" }),
    plain("web.", "A", "192.0.2.1"),
    alias("own.", "web.example.org.", false),
  ]);
  assert.deepEqual(err.match(/\S+ it had no \S+ alias/g), [
    "one.example.org: it had no AAAA alias",
  ]);
});

test("aliases to internal targets are lost until their addresses are allowed", async (t) => {
  const both = (name: string, target: string) =>
    ["A", "AAAA"].map((Type) => alias(name, target, false, { Type }));
  const internal = "dualstack.internal-app-1.eu-west-1.elb.amazonaws.com.";
  const { code, err } = await convert(t, [
    ...both("app.", internal),
    ...both("link.", "vpce-0a1-b2.execute-api.eu-west-1.vpce.amazonaws.com."),
    ...both("net.", "app-0a1.elb.eu-west-1.amazonaws.com."),
    ...both("open.", "app-1.eu-west-1.elb.amazonaws.com."),
    alias("main.", internal, false, { SetIdentifier: "a", Weight: 100 }),
    routed("main", "b", 9, { Weight: 0 }),
  ]);
  assert.equal(code, 1);
  assert.deepEqual(err.match(/\w+(?=.example.org: \S+ has private.*allowAddresses)/g), [
    "app",
    "link",
    "main",
  ]);
  assert.match(err, /net.example.org: if \S+ is internal.*only the public addresses.*0 exact/s);
});

test("an alias to a network load balancer is a difference, since it may be internal", async (t) => {
  const target = "app-0a1.elb.eu-west-1.amazonaws.com.";
  const { code, err } = await convert(
    t,
    ["A", "AAAA"].map((Type) => alias("net.", target, false, { Type })),
  );
  assert.match(err, /if \S+ is internal/);
  assert.equal(code, 1);
});

test("inverted checks become inverted probes", async (t) => {
  const { code, err, made } = await convert(t, [
    routed("pair", "main", 1, { Failover: "PRIMARY", HealthCheckId: "neither" }),
    routed("pair", "spare", 2, { Failover: "SECONDARY", HealthCheckId: "closed" }),
  ]);
  assert.equal(code, 0, err);
  assert.deepEqual(made.pools["pair-main"].probes, ["not-https-up", "not-tcp-25"]);
  assert.equal(
    made.pools["pair-main"].endpoints["192.0.2.1"].probesUpMin,
    undefined,
    "both must fail",
  );
  assert.deepEqual(made.pools["pair-spare"].probes, ["not-tcp-25"]);
  assert.equal(made.probes["not-tcp-25"].invert, true);
});

test("a standby gets no AAAA queries while a primary without IPv6 is up", async (t) => {
  const pair = (name: string, first: object, second: object) =>
    ["A", "AAAA"].flatMap((Type) => [
      alias(name, "four.example.net.", false, { Type, SetIdentifier: "a", ...first }),
      alias(name, "both.example.net.", false, { Type, SetIdentifier: "b", ...second }),
    ]);
  const { site, err } = await convert(t, [
    ...pair("fail.", { Failover: "PRIMARY" }, { Failover: "SECONDARY" }),
    ...pair("zero.", { Weight: 100 }, { Weight: 0 }),
  ]);
  assert.match(err, /Zones: 1 exact/);

  const { node, state } = loadConfig(site.path("azimuth.yaml"), { defaultCountryFile: "" }).value!;
  const addresses = { four: { v4: "192.0.2.4" }, both: { v4: "192.0.2.6", v6: "2001:db8::6" } };
  const expanded = expandPools(state, (lookup) => {
    const target = JSON.stringify(lookup).includes("four") ? addresses.four : addresses.both;
    return { targets: new Map([["found", target]]), ttlSecs: 60 };
  });
  const trial = trySteered(node, expanded, [...iterateSteeredNames(state.zones[0]!.steered)])
    .trial!;
  t.after(() => trial.close());
  const askBoth = (name: string) =>
    ["A", "AAAA"].map((type) => trial.records(`${name}.example.org.`, type).data);
  for (const name of ["fail", "zero"]) assert.deepEqual(askBoth(name), [["192.0.2.4"], []], name);

  await trial.setScene(["pool:fail-a"]);
  for (const name of ["fail", "zero"])
    assert.deepEqual(askBoth(name), [["192.0.2.6"], ["2001:db8::6"]], name);
});

test("a rule for a state that the bundled map lacks is shown, and is not exact", async (t) => {
  const { err } = await convert(t, [
    routed("geo", "a", 1, { GeoLocation: { CountryCode: "UA", SubdivisionCode: "43" } }),
    routed("geo", "b", 2, { GeoLocation: { CountryCode: "*" } }),
    ...PAIR,
  ]);
  assert.match(
    err,
    /geo.example.org: some answers change.*\(output\):\d+:\d+ warning STEER_ROW_UNUSED/s,
  );
  assert.match(err, /Zones: 0 exact, 1 not exact, 0 lost. Names in them: 1 approximated/);
});

test("aliases and policies at a delegation, and unreadable data, do not affect other records", async (t) => {
  const delegate = (name: string) => plain(name, "NS", "ns.example.net.");
  const hidden = [
    ...[delegate("sub."), alias("sub.", "lb.example.net.", false)],
    ...[delegate("far."), routed("www.far", "a", 1, { Weight: 1 })],
  ];
  const { code, err, made, tested } = await convert(t, [...PAIR, ...hidden]);
  assert.equal(code, 1, err);
  assert.match(err, /sub.example.org. ALIAS lb.example.net. is left out: the delegation/);
  assert.match(err, /the steering of www.far.example.org. A is left out.*Zones: 0 exact, 1 not/s);
  assert.deepEqual(Object.keys(made.zones["example.org"].steer), ["pair"]);
  await tested();

  const odd = await convert(t, [
    plain("odd.", "SSHFP", "1 1 xyz"),
    plain("www.", "A", "192.0.2.1"),
  ]);
  assert.equal(odd.code, 1);
  assert.match(
    odd.err,
    /odd.example.org. 60 IN SSHFP 1 1 xyz is left out.*0 approximated, 1 lost/s,
  );
});

test("an alias to a name that the zone lacks is reported", async (t) => {
  const { err } = await convert(t, [alias("www.", "missing.example.org.", false)]);
  assert.match(err, /www.example.org. A alias missing.example.org. gives no address/);
});
