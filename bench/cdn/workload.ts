// SPDX-License-Identifier: Apache-2.0
/**
 * What the name servers of a CDN are asked. Always the same questions: chance comes from a seed.
 *
 * The parts are round assumptions, not measurements of one CDN.
 */
import type { EcsSpec, QuestionSpec } from "../load/questions.ts";
import { createChance } from "../support/zones.ts";

/** Without the final dot. */
export const CDN_APEX = "cdn.example";
export const CDN_NAMES = 100_000;
/** The label above all steered names. */
export const STEERED_LABEL = "c";
export const CDN_TTL_SECS = 60;

/** Of 100 queries. */
const PERCENT = {
  a: 50,
  aaaa: 30,
  missing: 10,
  mixedCase: 50,
  dnssecOk: 70,
  cookie: 30,
  subnet: 60,
};
/** Of 100 client subnets. */
const V6_PERCENT = 25;
const MACHINES = 4;
const PAYLOAD = 1232;

const PLACES = [
  ["iad", 38.9, -77.4, "NA"],
  ["sjc", 37.4, -121.9, ""],
  ["gru", -23.4, -46.5, "SA"],
  ["lhr", 51.5, -0.5, "AF"],
  ["fra", 50.0, 8.6, "EU"],
  ["sin", 1.4, 104.0, "AS"],
  ["nrt", 35.8, 140.4, ""],
  ["syd", -33.9, 151.2, "OC"],
] as const;

/** `continent`: what it serves for a server that knows no distances. IPv4 is on the loopback, for probes. */
export const POPS = PLACES.map(([id, latitude, longitude, continent], pop) => {
  const machines = Array.from({ length: MACHINES }, (_, i) => {
    return { id: `${id}${i}`, v4: `127.9.${pop}.${i + 1}`, v6: `2001:db8:${pop}::${i + 1}` };
  });
  return { id, latitude, longitude, continent, machines };
});

/** Relative. A lower number is asked for more often. */
export const cdnOwner = (i: number): string => `customer-${i.toString(36)}.${STEERED_LABEL}`;

export const HINTED_RECORD = "HTTPS 1 . alpn=h2,h3 ipv4hint=auto ipv6hint=auto";

export const CDN_ZONE_HEAD = `$ORIGIN ${CDN_APEX}.
$TTL ${CDN_TTL_SECS}
@ 3600 SOA ns1 hostmaster 1 7200 1800 1209600 300
@ 3600 NS ns1
ns1 3600 A 192.0.2.53
`;

/** Each asks for A, AAAA or HTTPS. */
export function* cdnQuestions(count: number, names = CDN_NAMES): Generator<QuestionSpec> {
  const chance = createChance(46);
  const is = (percent: number): boolean => chance() % 100 < percent;
  const octets = (length: number) => Uint8Array.from({ length }, () => chance() & 255);
  for (let i = 0; i < count; i += 1) {
    const isMissing = is(PERCENT.missing);
    // Zipf's law: each tenfold range of ranks gets as many queries.
    const rank = Math.floor((names + 1) ** (chance() / 2 ** 32)) - 1;
    const name = `${isMissing ? chance().toString(36) : cdnOwner(rank)}.${CDN_APEX}.`;
    const kind = chance() % 100;
    yield {
      name: is(PERCENT.mixedCase)
        ? name.replace(/[a-z]/g, (one) => (is(50) ? one.toUpperCase() : one))
        : name,
      type: kind < PERCENT.a ? "A" : kind < PERCENT.a + PERCENT.aaaa ? "AAAA" : "HTTPS",
      payload: PAYLOAD,
      dnssecOk: is(PERCENT.dnssecOk),
      ...(is(PERCENT.cookie) && { cookie: octets(8) }),
      ...(is(PERCENT.subnet) && { ecs: subnetOf(octets(7), is(V6_PERCENT)) }),
      rcode: isMissing ? 3 : 0,
      answers: isMissing ? 0 : 1,
    };
  }
}

/** Unicast IPv4, or IPv6 of the five registries, where their allocations are dense. */
function subnetOf(address: Uint8Array, isV6: boolean): EcsSpec {
  const first = address[0]!;
  if (isV6) address.set([[0x24, 0x26, 0x28, 0x2a, 0x2c][first % 5]!, address[1]! & 7]);
  else address[0] = 1 + (first % 223);
  return isV6
    ? { family: 2, address, prefix: 56 }
    : { family: 1, address: address.slice(0, 3), prefix: 24 };
}
