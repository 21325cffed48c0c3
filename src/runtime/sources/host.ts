// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers endpoints from the A and AAAA records of a host name, and follows their changes. The
 * answer for each address family is handled separately:
 *
 *   addresses                    they replace the last ones
 *   no data                      the family has none
 *   timeout, SERVFAIL, REFUSED   the last ones stay, and the source fails
 *   NXDOMAIN                     the same for five minutes, then none: they may have a new owner
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { Type } from "../../dns/protocol/iana.ts";
import type { ClientSubnet } from "../../dns/protocol/message.ts";
import type { HostLookup, LookupFacts, Source, Target } from "../../steering/discovery/types.ts";
import type { Answered, Resolve } from "../net/resolver.ts";
import {
  acceptDnsAnswer,
  type DnsWorld,
  type Records,
  type Round,
  realWorld,
  recordsFrom,
  watchDns,
} from "./dns-watch.ts";

/** The most addresses used of one family. An answer over TCP can have thousands. */
export const ADDRESSES_MAX = 64;

interface Family {
  readonly key: "v4" | "v6";
  readonly records: Records;
  addresses: readonly string[];
  /** Null: the last question was answered. */
  failure: string | null;
  /** The failure is an NXDOMAIN that is too recent to be accepted. */
  isDoubted: boolean;
  /** The scope prefix length of the client subnet in the last answer. */
  scope: number;
}

export function createHostSource(world: DnsWorld): Source<HostLookup> {
  return (lookup, sink, signal, context) => {
    const { last } = context;
    const families = (["v4", "v6"] as const).map((key): Family => {
      const addresses = [...(last?.targets.values() ?? [])]
        .flatMap((target) => target[key] ?? [])
        .sort();
      return {
        key,
        records: recordsFrom(last),
        addresses,
        failure: null,
        isDoubted: false,
        scope: 0,
      };
    });

    const subnet = parseClientSubnet(lookup.subnet);
    let facts: LookupFacts = last ?? {};

    const ask = async (resolve: Resolve): Promise<Round> => {
      const answers = await Promise.all(
        [Type.A, Type.AAAA].map((type) => resolve({ name: lookup.name, type, subnet, signal })),
      );
      for (const [i, family] of families.entries()) applyAnswer(family, answers[i]!, world.now());
      const round = summarizeRound(families, subnet !== undefined, facts);
      facts = round.facts;
      return round;
    };
    // A name that stands for an endpoint has its changes reported without the usual delay.
    watchDns(world, context, sink, signal, ask, lookup.isEndpoint ? 0 : undefined);
  };
}

export const watchHost = createHostSource(realWorld);

function applyAnswer(family: Family, received: Answered | string, now: number): void {
  const answer = acceptDnsAnswer(family.records, received, now);
  family.failure = typeof answer === "string" ? answer : null;
  family.isDoubted = family.failure !== null && typeof received !== "string";
  if (typeof answer === "string") return;

  family.addresses = [...new Set(answer.rdatas.map(addressText))].sort().slice(0, ADDRESSES_MAX);
  family.scope = answer.scope;
}

function summarizeRound(
  families: readonly Family[],
  hasSubnet: boolean,
  before: LookupFacts,
): Round {
  const answered = families.filter(({ failure }) => failure === null);
  const withAddresses = answered.filter(({ addresses }) => addresses.length > 0);
  const hasFreshAddresses = withAddresses.length > 0;

  // Some servers return NXDOMAIN for the family that a name lacks (RFC 4074 §4.2). So a recent
  // NXDOMAIN is no failure if its family had no addresses, and the other one has just returned
  // some.
  const [firstFailed] = families.filter(
    ({ failure, isDoubted, addresses }) =>
      failure !== null && !(isDoubted && hasFreshAddresses && addresses.length === 0),
  );
  const targets = families.flatMap(({ key, addresses }) =>
    addresses.map((address): Target => ({ id: address, [key]: address })),
  );
  if (answered.length === 0) return summarizeFailedRound(targets, firstFailed!, before);

  const timing = (hasFreshAddresses ? withAddresses : answered).map(({ records }) => records);
  // All addresses are left over from a failing family, so the earlier facts about them stay.
  const hasOnlyOldAddresses = !hasFreshAddresses && targets.length > 0;
  const isMissing = families.every(({ records }) => records.missingSince !== null);
  // A scope of 0 means that the answer is the same for every client subnet.
  const ignoresSubnet =
    hasSubnet && hasFreshAddresses && withAddresses.every(({ scope }) => scope === 0);
  const ttlSecs = Math.min(...timing.map(({ fullTtlSecs }) => fullTtlSecs));
  const facts: LookupFacts = {
    ttlSecs: hasOnlyOldAddresses ? (before.ttlSecs ?? ttlSecs) : ttlSecs,
    ...((hasOnlyOldAddresses ? before.ignoresSubnet : ignoresSubnet) && { ignoresSubnet: true }),
    ...(isMissing && targets.length === 0 && { missing: true }),
    ...(firstFailed && { failingFamily: firstFailed.key === "v4" ? 4 : 6 }),
  };

  const failure = firstFailed
    ? `${firstFailed.key === "v4" ? "A" : "AAAA"}: ${firstFailed.failure}`
    : null;
  return { targets, facts, failure, timing };
}

function summarizeFailedRound(
  targets: readonly Target[],
  { failure }: Family,
  before: LookupFacts,
): Round {
  const { failingFamily, ttlSecs, ignoresSubnet } = before;
  const facts = {
    ...(ttlSecs !== undefined && { ttlSecs }),
    ...(ignoresSubnet && { ignoresSubnet }),
  };

  // The targets are reported again only to clear `failingFamily`, since both families fail.
  return { targets: failingFamily === undefined ? null : targets, facts, failure, timing: [] };
}

/**
 * Parses a client subnet such as `192.0.2.0/24`. The bits after the prefix are cleared, as in an
 * answer.
 */
function parseClientSubnet(text: string | undefined): ClientSubnet | undefined {
  const [host = "", bits = ""] = text?.split("/") ?? [];
  const octets = addressFromText(host);
  if (octets === null) return undefined;
  const source = Number(bits);
  // The mask keeps the bits of this octet that lie within the prefix: 0xff00 >> 3 keeps three.
  const address = octets.map(
    (octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, source - i * 8))),
  );
  // Families are numbered as in the option: 1 is IPv4, and 2 is IPv6.
  return { family: octets.length === 4 ? 1 : 2, source, scope: 0, address };
}
