// SPDX-License-Identifier: Apache-2.0
/**
 * What `azimuth check` says of zones that are to be signed: what they cost, and what is wrong with them.
 *
 * Each goes through the real signer, with blank signatures of the real size. So the figures and the
 * findings are those of a server, and no key is read.
 */
import { type Fault, type FaultKey, fault } from "../base/faults.ts";
import { signingOf } from "../config/node/section.ts";
import { Type, typeText } from "../dns/iana.ts";
import { equalName, nameFromText, nameToText, parentName } from "../dns/names.ts";
import { get32 } from "../dns/sink.ts";
import { generateKey } from "../keys/key-pair.ts";
import { createSigner } from "../keys/signer.ts";
import type { SigningPolicy, Zone } from "../resource/types.ts";
import { type BudgetTerm, isBundledPolicy, termsOf } from "../sign/budget.ts";
import { signingCost } from "../sign/effort.ts";
import { steeredHints } from "../sign/hint-variants.ts";
import { FLAGS_KSK } from "../sign/key-records.ts";
import { DEFAULT_ALGORITHM, firstState, specOf } from "../sign/key-state.ts";
import { signPart } from "../sign/parts.ts";
import { openSource, shardCount, tailoredNodes, type ZoneInTable } from "../sign/source.ts";
import { hasHints, hintSourceOf } from "../sign/steered.ts";
import type { PublicKey, Signer } from "../sign/types.ts";
import { prepareSigning } from "../sign/zone.ts";
import { sendsFlattened } from "../steer/flatten.ts";
import { sha256 } from "../system/digest.ts";
import { arenaUse } from "../table/arena.ts";
import { findZone, readZoneHeader } from "../table/table-image.ts";
import { zoneNode, zoneSoa } from "../table/zone-records.ts";
import type { Compiled } from "./compiled.ts";

/** For one key; a rollover of the algorithm needs all of it twice. */
export interface SigningCost {
  readonly signatures: number;
  /** Octets of the table, beside those of the zone without signatures. */
  readonly bytes: number;
  /** An estimate of the processor time for all signatures. */
  readonly seconds: number;
}

export interface ZoneBudget {
  readonly zone: string;
  /** Null if it has no data yet, or cannot be signed. */
  readonly cost: SigningCost | null;
  /** The part of its signatures that counts for `variantsMax`. */
  readonly steeredSignatures: number;
  readonly largestTerms: readonly BudgetTerm[];
  readonly bundledPolicies: readonly string[];
}

export interface SigningReport {
  readonly variantsMax: number;
  readonly zones: readonly ZoneBudget[];
}

const TERMS_MAX = 3;

export function checkSigning(
  compiled: Compiled,
  zones: readonly Zone[],
): { readonly report: SigningReport; readonly faults: readonly Fault[] } {
  const { state, node, placeOf } = compiled.loaded;
  const { image } = compiled.publisher;
  const { variantsMax } = signingOf(node);
  const faults: Fault[] = [];
  const blanks = new Map<number, Blank>();
  const costOf = (zone: Zone, policy: SigningPolicy): SigningCost | null => {
    const entry = findZone(image, nameFromText(zone.apex)!);
    const header = entry && readZoneHeader(image.views, entry.header.ref);
    if (entry === null || header === null || header.negativeSoa.length === 0) return null;
    const inForce = { views: image.views, header, policies: entry.policies };
    const { algorithm = DEFAULT_ALGORITHM } = policy;
    const { key, signer } = blanks.get(algorithm) ?? makeBlank(algorithm);
    blanks.set(algorithm, { key, signer });
    const spec = specOf(firstState(policy, [key], 0));
    const tools = { signer, digest: sha256 };
    const input = { inForce, source: null, spec, states: [state], nowSecs: 0, variantsMax };
    const finish = prepareSigning(
      { ...input, isFlattened: sendsFlattened(zone, entry.policies) },
      tools,
    );
    const signed = finish((work) => work.parts.map((_, part) => signPart(work, part, tools)));
    const found = [
      ...signed.faults,
      ...hintFaults(inForce),
      ...expireFaults(zone, policy, inForce),
    ];
    const place = (): Fault["place"] =>
      zone.file === "" ? placeOf(["zones"], "key") : { file: zone.file, line: 0, column: 0 };
    for (const one of found) faults.push({ ...one, place: place() });
    if (signed.value === null) return null;
    const { shards, denial, signing } = signed.value;
    const signatures = signing!.made ?? 0;
    const bytes = denial.segments.reduce((sum, one) => sum + one.octets.length, shards.at.at(-1)!);
    return { signatures, bytes, seconds: (signatures * signingCost([key])) / 1e6 };
  };
  const budgets = zones.map((zone): ZoneBudget => {
    const terms = termsOf(state, zone);
    const policies = [...new Set(terms.map(({ policy }) => policy))].sort();
    return {
      zone: zone.apex,
      cost: costOf(zone, zone.dnssec as SigningPolicy),
      steeredSignatures: terms.reduce((sum, { signatures }) => sum + signatures, 0),
      largestTerms: terms.slice(0, TERMS_MAX),
      bundledPolicies: policies.filter((policy) => isBundledPolicy(state, policy)),
    };
  });
  faults.push(...delegationFaults(compiled, zones), ...roomFaults(compiled, budgets));
  return { report: { variantsMax, zones: budgets }, faults };
}

/** A key, and a signer whose signatures have the size of that key's. */
interface Blank {
  readonly key: PublicKey;
  readonly signer: Signer;
}

function makeBlank(algorithm: number): Blank {
  const { key, pkcs8 } = generateKey(algorithm, FLAGS_KSK);
  const sample = { octets: new Uint8Array(1), ends: Uint32Array.of(1) };
  const { length } = createSigner(new Map([[key.id, pkcs8]])).sign(key, sample);
  const sign: Signer["sign"] = (_, { ends }) => new Uint8Array(length * ends.length);
  return { key, signer: { sign, verify: () => true } };
}

const finding = (key: FaultKey, detail: string): Fault =>
  fault(key, { file: "", line: 0, column: 0 }, detail);

function hintFaults(zone: ZoneInTable): Fault[] {
  if (!zone.header.hinted || zone.policies.length === 0) return [];
  const source = openSource(null, zone);
  const shards = Array.from({ length: shardCount(source) }, (_, i) => tailoredNodes(source, i));
  const rrsets = shards.flat().flatMap(({ rrsets }) => [...rrsets.values()].filter(hasHints));
  return rrsets.flatMap((rrset) => {
    const [first, ...others] = steeredHints(rrset, hintSourceOf(source)).map(
      ({ target }) => target,
    );
    const other = others.find((target) => !equalName(target, first!));
    if (other === undefined) return [];
    const what = `${nameToText(rrset.owner)} ${typeText(rrset.type)}`;
    const detail = `${what} gets hints for ${nameToText(first!)}, but none for ${nameToText(other)}`;
    return finding("DNSSEC_HINT_TARGETS", detail);
  });
}

function roomFaults({ loaded, publisher }: Compiled, budgets: readonly ZoneBudget[]): Fault[] {
  const { total, free } = arenaUse(publisher.image.arena);
  const neededMiB =
    budgets.reduce((sum, { cost }) => sum + (cost?.bytes ?? 0), total - free) / 2 ** 20;
  const { tableMiB } = loaded.node.limits;
  if (neededMiB <= tableMiB) return [];
  const detail = `with their signatures the zones need ${Math.ceil(neededMiB)} MiB, but node.limits.tableMiB is ${tableMiB}`;
  return [fault("TABLE_FULL", loaded.placeOf(["node", "limits", "tableMiB"]), detail)];
}

/** Unsigned, a zone needs no delegation in a parent on the same servers. A signed parent proves it absent. */
function delegationFaults(
  { loaded, publisher: { image } }: Compiled,
  signed: readonly Zone[],
): Fault[] {
  const files = new Map(signed.map(({ apex, file }) => [apex, file]));
  return loaded.state.zones.flatMap(({ apex, transfer }) => {
    // No resolver asks for a catalog.
    if (transfer.catalog || transfer.isProduced) return [];
    const between = [nameFromText(apex)!];
    for (let name = parentName(between[0]!); name !== null; name = parentName(name)) {
      const entry = findZone(image, name);
      if (entry === null) {
        between.push(name);
        continue;
      }
      const [parent, header] = [nameToText(name), readZoneHeader(image.views, entry.header.ref)];
      const file = files.get(parent);
      const isCut = (one: Uint8Array) => zoneNode(image.views, header, one)?.rrsets.has(Type.NS);
      if (file === undefined || header.negativeSoa.length === 0 || between.some(isCut)) break;
      const place = file === "" ? loaded.placeOf(["zones"], "key") : { file, line: 0, column: 0 };
      const detail = `${parent} is signed and has no NS records for ${apex}, so validating resolvers reject that zone`;
      return fault("DNSSEC_NO_DELEGATION", place, detail);
    }
    return [];
  });
}

/** A secondary that is cut off just before a renewal has signatures for the rest of their validity. */
function expireFaults({ apex, transfer }: Zone, policy: SigningPolicy, zone: ZoneInTable): Fault[] {
  if (transfer.allowTransfer.length === 0) return [];
  const rdata = zoneSoa(zone.views, zone.header).rdatas[0]!;
  const expireSecs = get32(rdata, rdata.length - 8);
  const leftSecs = policy.validitySecs - policy.renewSecs;
  if (expireSecs <= leftSecs) return [];
  const what = `the SOA of ${apex} expires after ${expireSecs} seconds, but its signatures may last only ${leftSecs}`;
  return [finding("DNSSEC_SOA_EXPIRE", `${what}; lower the expire time, or raise validityDays`)];
}
