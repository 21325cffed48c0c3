// SPDX-License-Identifier: Apache-2.0
/**
 * Worlds for parity: zones with one of everything that an answer can run into, steering with every
 * picker and rule, and plans that are rewritten while they are used.
 */

import { PLAN_SETTINGS, PLAN_TTL } from "../../../src/base/layout/gen/plan.ts";
import { HINTS_MAX, IDENTITY_SIZE_MAX } from "../../../src/base/layout/limits.ts";
import { allDownRules, pickers } from "../../../src/base/layout/plan.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import type { Memory } from "../../../src/runtime/dataplane/memory.ts";
import { limitsOff, writeSettings, writeStale } from "../../../src/runtime/dataplane/settings.ts";
import { hasBranches, PLAN_ROW_WORDS } from "../../../src/serving/table/plans.ts";
import { healthStatuses } from "../../../src/steering/health/types.ts";
import type { EndpointVerdict } from "../../../src/steering/health/verdict.ts";
import type { EndpointRecords, NetworkRule } from "../../../src/steering/resource/types.ts";
import { type Chain, signUnsoundly } from "../dnssec/unsound-sign.ts";
import { nextRandom, type Prng } from "../prng.ts";
import { createWorld, type Facts, type Steering, setFacts, type World } from "../world.ts";
import { randomZone } from "../zones/random-zone.ts";

export interface ParityWorld {
  readonly world: World;
  /** Wire form of names that exist, or nearly. */
  readonly names: readonly Uint8Array[];
  /** Rows of plan memory that are in use. */
  readonly rows: readonly number[];
}

/** Secrets of the worlds' cookies. */
export const COOKIE_SECRETS = [1, 2, 3].map((n) => new Uint8Array(16).fill(17 * n));

/** Writes settings of chance: mostly all that there are, now and then each of them off. */
export function changeSettings(random: Prng, { world, names }: ParityWorld): void {
  const below = (n: number): number => nextRandom(random) % n;
  const text = (size: number): Uint8Array => new Uint8Array(below(5) === 0 ? 0 : size).fill(110);
  const identity = (): Uint8Array =>
    text(1 + below(IDENTITY_SIZE_MAX)).map((octet) => (below(8) === 0 ? 1 + below(2) : octet));
  writeStale(world.memory.settings, below(3) === 0 ? 1 : 0);
  writeSettings(world.memory.settings, {
    flags: below(16),
    keepaliveUnits: below(4) * 100,
    cookieSecrets: COOKIE_SECRETS.slice(0, below(10) === 0 ? 0 : 1 + below(3)),
    nsid: identity(),
    serverId: identity(),
    version: text(9),
    agent: below(3) === 0 ? text(0) : names[below(names.length)]!,
    privateSubnetsFrom: ["192.0.2.0/25", "2001:db8::/34"].slice(below(3)),
    limits: {
      ...limitsOff,
      ...{ answerMode: below(3), answersPerSecond: 1 + below(4), answersAtOnce: 1 + below(2) },
      ...{ slip: below(4), requestMode: below(3), requestAction: below(3) },
      ...{ requestsPerAddress: 1 + below(50), requestsPerNetwork: 1 + below(500) },
      largeAnswersPerSecond: below(3),
      allow: ["192.0.2.0/26", "10.0.0.0/8", "2001:db8::/33"].slice(below(4)),
      keys: [nextRandom(random), nextRandom(random)],
    },
  });
}

const SOA = "@ 300 SOA ns1 hostmaster 1 7200 1800 259200 120";

/** Sets of addresses whose answers end just below, at and above every limit. */
const sizes = [1, 2, 13, 25, 26, 27, 28, 29, 30, 31, 60, 73, 74, 75, 76, 120, 250, 253, 300];

/**
 * Returns a zone with edge cases: large RRsets, alias chains and loops, wildcards and delegations.
 */
function bigZone(): string {
  const lines = [SOA, "@ NS ns1", "@ NS ns.example.net.", "@ MX 10 mail", "@ TXT apex"];
  lines.push(
    "ns1 A 192.0.2.53",
    "ns1 AAAA 2001:db8::53",
    "mail A 192.0.2.25",
    "mail AAAA 2001:db8::25",
  );
  lines.push("www A 192.0.2.1", "www A 192.0.2.2", "www AAAA 2001:db8::1", "www TXT w");
  for (const size of sizes) {
    for (let i = 0; i < size; i += 1) lines.push(`n${size} 60 A 10.0.${i >> 8}.${i & 255}`);
  }
  for (let i = 0; i < 40; i += 1) {
    lines.push(`many MX ${i} t${i}`, `many SRV 1 1 53 t${39 - i}`, `t${i} A 192.0.2.${i}`);
    if (i % 3 === 0) lines.push(`t${i} AAAA 2001:db8::${i + 1}`);
    lines.push(
      `wide NS n${i}.wide`,
      `n${i}.wide A 192.0.2.${i}`,
      `n${i}.wide AAAA 2001:db8::a${i}`,
    );
  }
  // Beyond 2^14 no pointer leads: the last targets of a message that large get no addresses.
  const late = (i: number): string => (i < 850 ? `t${i % 3}` : i < 880 ? "mail" : "www");
  for (let i = 0; i < 900; i += 1) lines.push(`huge MX ${i} ${late(i)}`);
  lines.push(
    "twice MX 10 mail",
    "twice MX 20 mail",
    "twice SRV 0 0 25 www",
    "twice SRV 0 1 25 www",
  );
  for (let i = 1; i < 20; i += 1) lines.push(`c${i} CNAME c${i + 1}`, `d${i} DNAME d${i + 1}`);
  lines.push("c20 A 192.0.2.20", "x.c20 A 192.0.2.21");
  lines.push("loop CNAME loop", "ping CNAME pong", "pong CNAME ping", "out CNAME www.example.com.");
  lines.push(
    "gone CNAME nothing",
    "tosub CNAME www.sub",
    "tow CNAME any.w",
    "tonet CNAME www.example.net.",
  );
  lines.push("*.w A 192.0.2.9", "*.w MX 5 mail", "*.wc CNAME q.w", "*.loopy CNAME x.loopy");
  lines.push(
    "a.b.c.e TXT deep",
    "*.e TXT star",
    "old DNAME w",
    "away DNAME example.com.",
    "grow DNAME more.grow",
  );
  lines.push(`long DNAME ${"l23456789012345678901234567890.".repeat(5)}w`);
  lines.push(
    "sub NS ns.sub",
    "sub NS ns1",
    "sub NS ns.out.example.",
    "sub NS ns.wide",
    "ns.sub A 192.0.2.3",
  );
  lines.push("sub DS 1 8 2 " + "ab".repeat(32), "lame NS ns.lame");
  lines.push("child NS ns.child", "ns.child A 192.0.2.4", "child DS 1 8 2 " + "cd".repeat(32));
  lines.push(
    "_s._tcp SRV 0 0 80 www",
    "svc HTTPS 1 . alpn=h2",
    "svc2 SVCB 1 www",
    "odd TYPE65400 \\# 2 abcd",
  );
  for (const id of policyIds) lines.push(`to-${id} CNAME p-${id}`);
  lines.push("tolost CNAME p-target", "toheld CNAME www.held", "held NS ns.held");
  return `$TTL 300\n${lines.join("\n")}\n`;
}

/** Hints that are filled in: static and steered, of every policy, of targets that give none. */
function hintLines(): readonly string[] {
  const lines = [
    "auto HTTPS 1 www alpn=h2 ipv4hint=auto ech=AEj+DQ== ipv6hint=auto key667=x",
    "auto HTTPS 2 out.example. ipv4hint=auto",
    "auto HTTPS 3 . ipv6hint=auto",
    "auto HTTPS 0 www ipv4hint=auto",
    "auto 30 SVCB 1 n300 ipv4hint=auto",
    "auto SVCB 2 n120 ipv4hint=auto",
    "auto SVCB 3 ns.sub ipv4hint=auto",
    "toauto CNAME auto",
    "*.w HTTPS 1 . ipv4hint=auto",
  ];
  // As many as are filled in.
  for (let i = 0; i < HINTS_MAX / 2; i += 1) {
    lines.push(`full SVCB ${i + 1} t${i} ipv4hint=auto ipv6hint=auto`);
  }
  for (const [i, id] of policyIds.entries()) {
    lines.push(`s-${id} HTTPS 1 p-${id} alpn=h3 ipv4hint=auto port=8 ipv6hint=auto`);
    lines.push(`s-${id} 7 SVCB 1 p-${id} ipv6hint=auto`, `to-s-${id} CNAME s-${id}`);
    if (i < HINTS_MAX / 2) lines.push(`s-all SVCB 1 p-${id} ipv4hint=auto ipv6hint=auto`);
    if (id === "target") continue;
    lines.push(
      `p-${id} HTTPS 1 . ipv4hint=auto ipv6hint=auto`,
      `p-${id} HTTPS 2 P-near ipv4hint=auto`,
    );
    lines.push(`*.p-${id} HTTPS 1 . alpn=h2 ipv4hint=auto`);
  }
  return lines;
}

/** What chance alone hardly ever makes: names whose DNAME would lead to one that is too long. */
const rare = [80, 85, 86, 87, 110].map((size) => {
  const labels = ["q".repeat(50), "r".repeat(size - 52)];
  return `${labels.join(".")}.long.example.org.`;
});

const base = { match: [{ location: "default", pools: ["web"] }] } as const;
const policies = [
  { id: "sticky", ...base, picker: "rendezvous", answers: 1 },
  { id: "sticky3", ...base, picker: "rendezvous", answers: 3, stickyV4Bits: 32, stickyV6Bits: 64 },
  { id: "nokey", ...base, picker: "rendezvous", answers: 2, stickyV4Bits: 0, stickyV6Bits: 0 },
  { id: "turn", ...base, picker: "wrr", answers: 1 },
  { id: "turn2", ...base, picker: "wrr", answers: 2 },
  { id: "dice", ...base, picker: "random", answers: 3, allDown: "servfail" },
  { id: "each", ...base, picker: "independent", allDown: "none" },
  { id: "every", ...base, picker: "all" },
  ...(["rendezvous", "wrr", "random", "independent", "all"] as const).map((picker, i) => ({
    ...{ id: `crowd${i}`, picker, answers: 1 + (i % 3), slowStartSecs: 60 },
    match: [{ location: "default", pools: ["crowd", "web"] }],
  })),
  {
    ...{ id: "sites", order: "nearest", spread: 2, slowStartSecs: 60, answers: 2 },
    match: [
      { location: "net/wide", pools: ["crowd"] },
      { location: "default", pools: ["web", "crowd"] },
    ],
  },
  ...(["weight", "nearest"] as const).map((order) => ({
    ...{ id: `throng-${order}`, picker: "rendezvous" as const, order, spread: 2, answers: 1 },
    match: [{ location: "default", pools: ["throng", "web"] }],
  })),
  { id: "names", ...base, picker: "name", machines: 3, answers: 2, slowStartSecs: 60 },
  {
    ...{ id: "names-crowd", picker: "name", order: "nearest", spread: 2, slowStartSecs: 60 },
    match: [{ location: "default", pools: ["crowd", "web"] }],
  },
  {
    ...{ id: "shares", order: "nearest", answers: 2, slowStartSecs: 60 },
    staged: { policy: "shares-dice", share: 40 },
    match: [
      { location: "net/hole", pools: ["web"] },
      {
        ...{ location: "default", shares: [{ at: 0, weights: [60, 25, 15, 0] }] },
        pools: ["policy:names-crowd", "policy:shares-dice", "v4only", "v6only", "web"],
      },
    ],
  },
  {
    ...{ id: "shares-dice", picker: "random" },
    match: [{ location: "default", pools: ["web", "crowd"], shares: [{ at: 0, weights: [3, 1] }] }],
  },
  { id: "blind", ...base, picker: "rendezvous", client: "resolver" },
  {
    ...{ id: "asked", order: "nearest", client: "site", answers: 2 },
    site: { location: "NA/US", latitude: 37, longitude: -120 },
    match: [
      { location: "net/wide", pools: ["web"] },
      { location: "NA", pools: ["crowd"] },
      { location: "default", pools: ["web", "cdn"] },
    ],
  },
  { id: "target", match: [{ location: "default", pools: ["cdn"] }], negativeTtlSecs: 90 },
  // Some clients get another policy: with another picker, and one that does not look at subnets.
  { id: "staged", ...base, picker: "rendezvous", staged: { policy: "asked", share: 90 } },
  { id: "unseen", ...base, picker: "all", staged: { policy: "blind", share: 200 } },
  {
    id: "near",
    order: "nearest",
    match: [
      { location: "net/hole", pools: ["v6only"] },
      { location: "net/wide", pools: ["web", "cdn"] },
      { location: "default", pools: ["v4only", "web"] },
    ],
  },
] satisfies Steering["policies"];
const policyIds: readonly string[] = policies.map((one) => one.id);

const network = (name: string, prefixes: readonly string[]): NetworkRule => ({
  ...{ name, prefixes },
  ...{ location: null, latitude: null, longitude: null },
});

/** Records that others have, too; of all sizes; with targets in and out of the zone. */
const recordsOf = (i: number): readonly EndpointRecords[] => [
  { type: "MX", data: ["10 mail.example.org.", `${i} T${i}.example.org.`] },
  { type: "SRV", data: [`0 ${i % 3} 5060 ${i % 2 === 0 ? "www.example.org." : "sip.example."}`] },
  { type: "SVCB", data: [i % 4 === 0 ? "0 www.example.org." : `1 . port=${i % 3}`] },
  { type: "TXT", data: [`"${"t".repeat((i * 53) % 255)}" "${i % 2}"`, '""'] },
];

const steering: Steering = {
  pops: [
    { id: "fra", latitude: 50.1, longitude: 8.7 },
    { id: "iad", latitude: 38.9, longitude: -77.4 },
  ],
  pools: [
    {
      id: "web",
      endpoints: [1, 2, 3, 5, 8, 13, 21, 34].map((weight, i) => ({
        ...{ id: `e${i}`, pop: i % 2 === 0 ? "fra" : "iad", weight },
        ...{ v4: `203.0.113.${i}`, v6: `2001:db8:1::${i + 1}`, records: recordsOf(i) },
      })),
    },
    {
      id: "crowd",
      endpoints: Array.from({ length: 130 }, (_, i) => ({
        ...{ id: `c${i}`, pop: i < 100 ? "fra" : "iad", weight: 1 + ((i * 37) % 90) },
        ...(i % 5 === 0 ? {} : { v4: `198.18.0.${i}` }),
        ...(i % 3 === 0 && i % 5 !== 0 ? {} : { v6: `2001:db8:2::${i + 1}` }),
        // Their group has a seed of its own.
        ...(i >= 100 && { from: { source: "outside" } }),
        // Some have none, which a configuration would not be allowed.
        ...(i % 7 === 0 ? {} : { records: recordsOf(i) }),
      })),
    },
    {
      // Too many for a rendezvous to compare, though not in one POP.
      id: "throng",
      endpoints: Array.from({ length: 260 }, (_, i) => ({
        ...{ id: `t${i}`, pop: i < 200 ? "fra" : "iad", weight: 1 + (i % 9) },
        ...{ v4: `198.19.${i >> 8}.${i & 255}`, from: { source: "outside" } },
      })),
    },
    { id: "v4only", endpoints: [{ id: "a", v4: "203.0.113.70", pop: "iad" }] },
    { id: "v6only", endpoints: [{ id: "a", v6: "2001:db8:1::70" }] },
    {
      id: "cdn",
      endpoints: [
        { id: "in", target: "www.example.org." },
        { id: "chain", target: "c18.example.org.", records: recordsOf(3) },
        { id: "out", target: `${"out-of-the-house.".repeat(9)}example.com.` },
      ],
    },
  ],
  resolvers: "32.0.0.0/4,EU/DE\n3000::/6,NA/US",
  maps: [
    {
      id: "world",
      networks: [
        network("wide", ["192.0.0.0/12", "2001:db8::/32", "96.0.0.0/3"]),
        network("hole", ["192.0.2.0/24", "2001:db8:1::/48", "100.1.2.3/32", "2400:1:2:3::/64"]),
        network("small", ["203.0.112.64/28", "2a00:2::/31", "7.0.0.0/9"]),
        network("office", ["10.1.0.0/16"]),
      ],
    },
  ],
  policies,
  names: policyIds.flatMap((id) => [
    {
      ...{ zone: "example.org.", owner: `p-${id}.example.org.`, policy: id },
      types: id === "target" ? ["CNAME"] : ["A", "AAAA", "MX", "SRV", "SVCB", "TXT"],
    },
    {
      ...{ zone: "example.org.", owner: `*.p-${id}.example.org.`, policy: id },
      types: id === "target" ? ["CNAME"] : ["A", "SRV", "TXT"],
    },
  ]),
};

/** Names of a zone's text: first word of each line that begins with one. */
function ownersOf(apex: string, text: string): string[] {
  const words = text.split("\n").map((line) => line.split(/\s/)[0]!);
  const owners = new Set(words.filter((word) => word !== "" && !/^[$@]/.test(word)));
  return [apex, ...[...owners].map((owner) => (owner.endsWith(".") ? owner : `${owner}.${apex}`))];
}

function assemble(
  zones: Readonly<Record<string, string>>,
  more: Steering,
  hold: readonly string[] = [],
  memory?: Memory,
): ParityWorld {
  const world = createWorld({
    ...{ zones, ...more, hold, tableMiB: 16 },
    ...(memory === undefined ? {} : { memory }),
  });
  const steered = (more.names ?? []).map((one) => one.owner.replace("*", "any"));
  const texts = [
    ...Object.entries(zones).flatMap(([apex, text]) => ownersOf(apex, text)),
    ...steered.flatMap((name) => [name, name, name]),
    ...rare,
    ...Array.from({ length: 10 }, () => "huge.example.org."),
    ...hold.flatMap((apex) => [apex, `www.${apex}`]),
  ];
  return {
    world,
    names: texts.map((text) => nameFromText(text.toLowerCase())!),
    rows: [...world.publisher.layout.policies.values()].flatMap(({ row, count }) =>
      Array.from({ length: count }, (_, i) => row + i),
    ),
  };
}

/** The world with everything. */
export function richWorld(memory?: Memory): ParityWorld {
  return assemble(
    {
      "example.org.": `${bigZone()}${hintLines().join("\n")}\n`,
      "child.example.org.": `$TTL 60\n${SOA}\n@ NS ns\nns A 192.0.2.4\nwww A 192.0.2.5\n* TXT c\n`,
      "example.net.": `$TTL 60\n${SOA}\n@ NS ns\nns A 192.0.2.6\nwww CNAME www.example.org.\nd DNAME w.example.org.\n`,
      "a.very.deep.zone.example.": `$TTL 60\n${SOA}\n@ NS ns1\nns1 A 192.0.2.7\n${"x.".repeat(90)}y TXT far\n`,
    },
    steering,
    ["held.example.org.", "held.example."],
    memory,
  );
}

/** Ways to prove absence, and none. */
const chains: readonly (Chain | null)[] = [
  null,
  {},
  { nsec3: true },
  { nsec3: true, salt: "ab0c", iterations: 3 },
  { nsec3: true, optOut: true },
];

/** Three zones of chance, one within another; of four such worlds one is not signed. */
export function randomWorld(random: Prng): ParityWorld {
  const apexes = ["example.org.", "a.example.org.", "w.b.example.net."];
  const signed = nextRandom(random) % 4 !== 0;
  const zones = apexes.map((apex) => {
    const { text } = randomZone(random, apex, 25);
    const chain = signed ? chains[nextRandom(random) % chains.length]! : null;
    return [apex, chain === null ? text : signUnsoundly(apex, text, chain)] as const;
  });
  return assemble(Object.fromEntries(zones), {});
}

/** The names of the rich world in zones that are signed: every size, alias and cut with proofs. */
export function signedWorld(chain: Chain): ParityWorld {
  const net = `$TTL 60\n${SOA}\n@ NS ns\nns A 192.0.2.6\nwww CNAME www.example.org.\nd DNAME w.example.org.\n`;
  const child = `$TTL 60\n${SOA}\n@ NS ns\nns A 192.0.2.4\nwww A 192.0.2.5\n* TXT c\n`;
  const zones = { "example.org.": bigZone(), "example.net.": net, "child.example.org.": child };
  return assemble(
    Object.fromEntries(
      Object.entries(zones).map(([apex, text]) => [apex, signUnsoundly(apex, text, chain)]),
    ),
    {},
  );
}

/**
 * Changes groups and plans as a control plane does when endpoints die, recover and are drained, then
 * some rows as it never would: another picker, rule, TTL or number of answers, each valid by itself.
 */
export function changePlans(random: Prng, { world, rows }: ParityWorld): void {
  if (rows.length === 0) return;
  const below = (n: number): number => nextRandom(random) % n;
  const { endpoints } = world.planner.groups.index;
  // Mostly few are down; at times nearly all, or all.
  const deaths = [0, 2, 10, 50, 97, 100][below(6)]!;
  const facts: Record<string, Facts[string]> = {};
  const forced = below(4) === 0 ? ({ state: "down" } as EndpointVerdict["forced"]) : null;
  for (const { id } of endpoints) {
    if (below(100) >= deaths) {
      if (below(8) === 0) facts[id] = { recoveredAt: 1000 - below(90_000) };
      continue;
    }
    const status = below(4) === 0 ? healthStatuses[below(healthStatuses.length)]! : "down";
    facts[id] = below(4) === 0 ? { status: "degraded", v4: "up", v6: "down" } : { status };
    if (forced !== null) facts[id] = { status: "down", forced };
  }
  setFacts(world, facts, 1000);
  const words = world.memory.plans;
  for (let i = 0; i < 3; i += 1) {
    const at = rows[below(rows.length)]! * PLAN_ROW_WORDS;
    words[at + (PLAN_TTL >> 2)] = nextRandom(random) | 0;
    // A row keeps its kind (src/base/layout/plan.ts O4).
    const picker = hasBranches(words, at) ? pickers.SHARES + below(2) : below(pickers.SHARES);
    const rule = below(Object.keys(allDownRules).length);
    const count = words[at + (PLAN_SETTINGS >> 2)]! >>> 24;
    words[at + (PLAN_SETTINGS >> 2)] =
      picker |
      ((1 + below(8)) << 8) |
      (picker === pickers.NAME ? below(9) << 12 : 0) |
      (rule << 16) |
      (count << 24);
  }
}
