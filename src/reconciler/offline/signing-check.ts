// SPDX-License-Identifier: Apache-2.0
/**
 * The part of `azimuth check` for zones that are to be signed: it reports their cost in signatures,
 * memory and time, and their faults.
 *
 * Each zone goes through the real signing code, with blank signatures of the real size. So the
 * figures and findings are those of a server, and no key is read.
 */
import { createHash } from "node:crypto";
import { type Fault, fault } from "../../base/common/faults.ts";
import { sha256 } from "../../base/system/digest.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { generateKey } from "../../runtime/keys/key-pair.ts";
import { createSigner } from "../../runtime/keys/signer.ts";
import { type BudgetTerm, isBundledPolicy, listBudgetTerms } from "../../serving/sign/budget.ts";
import { estimateSigningCost } from "../../serving/sign/effort.ts";
import { FLAGS_KSK } from "../../serving/sign/key-records.ts";
import {
  createFirstKeyState,
  DEFAULT_ALGORITHM,
  signingSpecFromState,
} from "../../serving/sign/key-state.ts";
import { signPart } from "../../serving/sign/parts.ts";
import type { PublicKey, Signer } from "../../serving/sign/types.ts";
import { prepareSigning } from "../../serving/sign/zone.ts";
import { arenaUse } from "../../serving/table/arena.ts";
import { apexAt, listZonesSignedElsewhere } from "../../serving/table/find-zone.ts";
import { findZone, readZoneHeader } from "../../serving/table/table-image.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { SigningPolicy, Zone } from "../../steering/resource/types.ts";
import { sendsFlattened } from "../../steering/rules/flatten.ts";
import { withChildren } from "../review/signed-zones.ts";
import { findSigningFaults, openServedSource } from "../review/signing.ts";
import { createZoneTree } from "../review/zone-tree.ts";
import type { Compiled } from "./compiled.ts";

/** The cost of signing a zone with one key. An algorithm rollover doubles it. */
export interface SigningCost {
  readonly signatures: number;
  /** The octets of the table that are needed in addition to the unsigned zone. */
  readonly bytes: number;
  /** An estimate of the processor time for all signatures. */
  readonly seconds: number;
}

export interface ZoneBudget {
  readonly zone: string;
  /** Null if it has no data yet, or cannot be signed. */
  readonly cost: SigningCost | null;
  /** The signatures of steered answers. Only these count against `variantsMax`. */
  readonly steeredSignatures: number;
  /** The largest contributions to `steeredSignatures`. */
  readonly largestTerms: readonly BudgetTerm[];
  /**
   * The policies whose answers are bundled: only endpoints of one fixed group can share an answer,
   * so that fewer combinations need a signature.
   */
  readonly bundledPolicies: readonly string[];
}

export interface SigningReport {
  /** `node.signing.variantsMax`: the most signatures of steered answers. */
  readonly variantsMax: number;
  readonly zones: readonly ZoneBudget[];
}

/** The length of `largestTerms`. A term counts the signatures of one policy and record type. */
const TERMS_MAX = 3;

export function checkSigning(
  compiled: Compiled,
  zones: readonly Zone[],
): { readonly report: SigningReport; readonly faults: readonly Fault[] } {
  const { state, node } = compiled.loaded;
  const faults: Fault[] = [];
  const blankSigners: BlankSigners = new Map();

  const budgets = zones.map((zone): ZoneBudget => {
    const terms = listBudgetTerms(state, zone);
    const policies = [...new Set(terms.map(({ policy }) => policy))].sort();
    return {
      zone: zone.apex,
      cost: measureSigningCost(compiled, zone, blankSigners, faults),
      steeredSignatures: terms.reduce((sum, { signatures }) => sum + signatures, 0),
      largestTerms: terms.slice(0, TERMS_MAX),
      bundledPolicies: policies.filter((policy) => isBundledPolicy(state, policy)),
    };
  });

  faults.push(...checkTableRoom(compiled, budgets));
  return { report: { variantsMax: node.signing.variantsMax, zones: budgets }, faults };
}

/** Signs the zone with blank signatures, and adds the findings to `faults`. */
function measureSigningCost(
  compiled: Compiled,
  zone: Zone,
  blankSigners: BlankSigners,
  faults: Fault[],
): SigningCost | null {
  const { image } = compiled.publisher;
  const entry = findZone(image, nameFromText(zone.apex)!);
  const header = entry && readZoneHeader(image.views, entry.header.ref);
  // A zone without an SOA for negative answers is a placeholder, and has no data to sign.
  if (entry === null || header === null || header.negativeSoa.length === 0) return null;

  const policy = zone.dnssec as SigningPolicy;
  const { algorithm = DEFAULT_ALGORITHM } = policy;
  if (!blankSigners.has(algorithm)) blankSigners.set(algorithm, createBlankSigner(algorithm));
  const { key, signer } = blankSigners.get(algorithm)!;

  // The zone is signed as with its first key, at time 0. With a null `source`, the records come from `inForce`.
  const { state, node } = compiled.loaded;
  const input = {
    inForce: { views: image.views, header, policies: entry.policies },
    source: null,
    spec: signingSpecFromState(createFirstKeyState(policy, [key], 0)),
    states: [state],
    nowSecs: 0,
    variantsMax: node.signing.variantsMax,
    isFlattened: sendsFlattened(zone, entry.policies),
  };
  const tools = { signer, digest: sha256, createHash };
  const finish = prepareSigning(input, tools);
  // A server signs the parts in threads. Here they are signed one after another.
  const signed = finish((work) => work.parts.map((_, part) => signPart(work, part, tools)));

  for (const finding of signed.faults)
    faults.push({ ...finding, place: placeOfZone(compiled, zone) });
  if (signed.value === null) return null;

  const { shards, denial, signing } = signed.value;
  const signatures = signing!.made ?? 0;
  // `shards.at` has the offset of each shard, and lastly the end of them all.
  const shardsSize = shards.at.at(-1)!;
  const bytes = denial.segments.reduce((sum, segment) => sum + segment.octets.length, shardsSize);
  const microsPerSignature = estimateSigningCost([key]);
  return { signatures, bytes, seconds: (signatures * microsPerSignature) / 1e6 };
}

/** The findings of the review, for the zones that Azimuth signs and for files that are signed elsewhere. */
export function reviewSignedZones(compiled: Compiled): Fault[] {
  const { state } = compiled.loaded;
  const { views, directory } = compiled.publisher.image;
  const root = directory?.ref ?? 0;
  const signedElsewhere = new Set(
    listZonesSignedElsewhere(views, root).map((ref) => nameToText(apexAt(views, ref))),
  );

  const childZones = createZoneTree();
  return state.zones
    .filter((zone) => isToBeSigned(zone) || (signedElsewhere.has(zone.apex) && hasOwnFile(zone)))
    .flatMap((zone) =>
      findSigningFaults(
        withChildren(state, zone, childZones),
        openServedSource(views, root, zone.apex),
        placeOfZone(compiled, zone),
      ),
    );
}

const placeOfZone = ({ loaded }: Compiled, { file }: Zone): Fault["place"] =>
  file === "" ? loaded.placeOf(["zones"], "key") : { file, line: 0, column: 0 };

/** A key, and a signer whose signatures have the size of that key's. */
interface BlankSigner {
  readonly key: PublicKey;
  readonly signer: Signer;
}

/** By algorithm number. */
type BlankSigners = Map<number, BlankSigner>;

function createBlankSigner(algorithm: number): BlankSigner {
  const { key, pkcs8 } = generateKey(algorithm, FLAGS_KSK);
  // One real signature, over a message of one octet, gives the size. `ends` has the end offset of
  // each message.
  const sample = { octets: new Uint8Array(1), ends: Uint32Array.of(1) };
  const { length } = createSigner(new Map([[key.id, pkcs8]])).sign(key, sample);
  const sign: Signer["sign"] = (_, { ends }) => new Uint8Array(length * ends.length);
  return { key, signer: { sign, verify: () => true } };
}

function checkTableRoom({ loaded, publisher }: Compiled, budgets: readonly ZoneBudget[]): Fault[] {
  const { total, free } = arenaUse(publisher.image.arena);
  const neededMiB =
    budgets.reduce((sum, { cost }) => sum + (cost?.bytes ?? 0), total - free) / 2 ** 20;
  const { tableMiB } = loaded.node.limits;
  if (neededMiB <= tableMiB) return [];

  const detail = `with their signatures the zones need ${Math.ceil(neededMiB)} MiB, but node.limits.tableMiB is ${tableMiB}`;
  return [fault("TABLE_FULL", loaded.placeOf(["node", "limits", "tableMiB"]), detail)];
}
