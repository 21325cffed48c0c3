// SPDX-License-Identifier: Apache-2.0
/**
 * Plans the import of DNSSEC keys: it checks the request, and computes the key state with which
 * Azimuth continues exactly where the former signer is. Nothing is changed here.
 *
 * Invariants
 *   M1  The DNSKEY set stays the same, and each key keeps its jobs. No rollover is due.
 *   M2  The CDS records ask the parent for nothing that the former signer has not asked for.
 *   M3  The serial is above that of the former signer.
 */

import { sameOctets } from "../../../base/common/octets.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { SERIAL_STEP_MAX, serialAdd, serialNewer } from "../../../dns/zone/serial.ts";
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import { NSEC3_PARAMETERS } from "../../../serving/sign/apex.ts";
import { type ParentView, withParent } from "../../../serving/sign/key-parent.ts";
import { dnskeyOf, flagsOf } from "../../../serving/sign/key-records.ts";
import {
  createImportedKeyState,
  type KeyState,
  signingSpecFromState,
} from "../../../serving/sign/key-state.ts";
import { dateText } from "../../../serving/sign/key-status.ts";
import { SERIAL_STEP } from "../../../serving/sign/windows.ts";
import { peekSavedZone } from "../../../state/store/saved-zones.ts";
import { isSecondary } from "../../../steering/resource/roles.ts";
import { DEFAULT_SIGNING } from "../../../steering/resource/signing.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import type { ImportDocument } from "../schemas.ts";
import {
  describeForeignDs,
  matchDsToKeys,
  type ParentAnswers,
  type Parents,
} from "../stepping/parent.ts";
import { parseApexRecords, readSourceSerial } from "./apex-records.ts";
import { parsePrivateKeys } from "./private-text.ts";
import {
  analyzeServedKeys,
  matchPrivateKey,
  type Served,
  type ServedKey,
  whyIncomplete,
} from "./served-keys.ts";

/** The body of the request to the API. */
export interface ImportRequest {
  /** The former signer's records at the apex, as lines of a zone file. */
  readonly records: readonly string[];
  readonly privateKeys: readonly string[];
  /** The serial of the unsigned zone, if the operator has given it. */
  readonly sourceSerial?: number | undefined;
}

export interface Destination {
  readonly apex: string;
  /** Undefined if the zone is added later. */
  readonly zone: Zone | undefined;
  /** The serial of the unsigned zone, if that is served. */
  readonly servedSerial: number | null;
  readonly parents: Pick<Parents, "ask">;
  /** UNIX time in seconds. */
  readonly now: number;
}

export interface Plan {
  readonly state: KeyState;
  readonly pairs: readonly KeyPair[];
  /** The DS records that the parent's servers have returned. */
  readonly answers: ParentAnswers;
  /** The summary for the operator. */
  readonly document: ImportDocument;
}

/** The REVOKE flag of a DNSKEY (RFC 5011 §3). */
const FLAG_REVOKED = 0x80;

/** A string result is the reason why the keys cannot be imported. */
export async function planImport(
  request: ImportRequest,
  destination: Destination,
): Promise<Plan | string> {
  const { apex, zone, now } = destination;
  const parsed = parseImportRequest(request, nameFromText(apex)!);
  if (typeof parsed === "string") return parsed;
  const { served, pairs } = parsed;

  const conflict = findConflict(served, zone);
  if (conflict !== "") return conflict;

  const sourceSerial = request.sourceSerial ?? findSourceSerial(destination);
  const serialOffset = chooseSerialOffset(served.serial, sourceSerial);
  if (serialOffset === null)
    return "the serial of the unsigned zone is needed: use --source-serial";

  const policy = typeof zone?.dnssec === "object" ? zone.dnssec : DEFAULT_SIGNING;
  const answers = await destination.parents.ask(apex, policy);
  const dnskeySigners = served.keys.filter(({ signsKeys }) => signsKeys).map(({ key }) => key);
  if (describeForeignDs(answers, apex, dnskeySigners) !== "") {
    return `no DS at the parent matches a key that signs the DNSKEY records (${dnskeySigners.map(({ tag }) => tag).join(", ")}), so these are not the keys that validators trust`;
  }

  // `view.atAny` has the ids of the keys that have a DS at any server of the parent.
  const view = matchDsToKeys(
    answers,
    apex,
    served.keys.map(({ key }) => key),
  );
  const forParent = chooseKeysForParent(apex, served, view);
  const keys = served.keys.map((servedKey) => {
    const isPublicOnly = pairs.every(({ key }) => key.id !== servedKey.key.id);
    return { ...servedKey, isForParent: forParent.includes(servedKey), isPublicOnly };
  });
  const denial = served.rdatasOf(Type.NSEC3PARAM).length > 0 ? "nsec3" : "nsec";
  const initialState = createImportedKeyState(
    policy,
    { ...served, keys, serialOffset, denial },
    now,
  );
  const state = withParent(initialState, view, now);

  const document = {
    zone: apex,
    keys: keys.map(({ key: { id, tag, algorithm }, role, signsKeys, signsZone, isPublicOnly }) => {
      const facts = { hasPrivateKey: !isPublicOnly, hasDs: view.atAny.includes(id) };
      return { tag, algorithm, role, signsKeys, signsZone, ...facts };
    }),
    denial: signingSpecFromState(state).denial,
    formerSerial: served.serial,
    serial: sourceSerial === null ? null : serialAdd(sourceSerial, serialOffset),
    notes: [
      ...describeIdleKeys(state),
      ...describeParent(answers, view),
      ...describeZoneChanges(served, state, now),
    ],
  };
  return { state, pairs, answers, document };
}

/**
 * Returns what the former signer serves, and the private keys paired with its DNSKEYs. A string is
 * the reason for a failure.
 */
function parseImportRequest({ records, privateKeys }: ImportRequest, apex: Uint8Array) {
  const apexRecords = parseApexRecords(apex, new TextEncoder().encode(`${records.join("\n")}\n`));
  if (typeof apexRecords === "string") return `records: ${apexRecords}`;
  const served = analyzeServedKeys(apex, apexRecords);
  if (typeof served === "string") return served;

  const pairs = new Map<string, KeyPair>();
  for (const [i, text] of privateKeys.entries()) {
    const [privateKey = "it has no private key", ...more] = parsePrivateKeys(text);
    if (typeof privateKey === "string") return `privateKeys.${i}: ${privateKey}`;
    if (more.length > 0) return `privateKeys.${i}: it has more than one key`;
    const matching = matchPrivateKey(served, privateKey.pkcs8);
    if (matching.length === 0)
      return `privateKeys.${i}: it belongs to no DNSKEY record of the zone`;
    for (const pair of matching) pairs.set(pair.key.id, pair);
  }

  return whyIncomplete(served, [...pairs.values()]) || { served, pairs: [...pairs.values()] };
}

/** Returns why the zone could not stay signed as it is (M1), or "". */
function findConflict({ keys, rdatasOf }: Served, zone: Zone | undefined): string {
  if (zone?.forward !== undefined) return "the zone is forwarded, so this server does not sign it";
  if (zone?.dnssec === "off")
    return "the zone has `dnssec: off`, which would ask the parent to remove the DS";

  // Algorithm 0 in a CDS or CDNSKEY record asks for the removal of the DS (RFC 8078 §4). The
  // algorithm is byte 2 of a CDS, and byte 3 of a CDNSKEY.
  const isLeaving =
    rdatasOf(Type.CDS).some((cds) => cds[2] === 0) ||
    rdatasOf(Type.CDNSKEY).some((key) => key[3] === 0);
  if (isLeaving)
    return "the former signer asks the parent to remove the DS (by CDS or CDNSKEY): withdraw that request there, or let the zone become unsigned";

  const wantedAlgorithm = zone?.dnssec?.algorithm;
  // A policy without an algorithm accepts any.
  const mismatched = keys.find(
    ({ key, signsZone }) => signsZone && key.algorithm !== (wantedAlgorithm ?? key.algorithm),
  );
  if (mismatched === undefined) return "";
  return `key ${mismatched.key.tag} has algorithm ${mismatched.key.algorithm}, so a rollover to ${wantedAlgorithm} would begin: remove \`algorithm\` from the signing policy until the move is over`;
}

function findSourceSerial({ apex, zone, servedSerial }: Destination): number | null {
  if (servedSerial !== null || !zone?.file) return servedSerial;
  if (isSecondary(zone)) return peekSavedZone(zone.file)?.timers.serial ?? null;
  return readSourceSerial(nameFromText(apex)!, zone.file);
}

/**
 * Chooses the offset to add to the serial `source` of the unsigned zone, so that the result is
 * above the former signer's serial (M3). It leaves room for what that signer adds until it stops.
 * Null if `source` is unknown and no offset is safe.
 */
export function chooseSerialOffset(former: number, source: number | null): number | null {
  const wanted = serialAdd(former, SERIAL_STEP);
  if (source !== null) {
    // If `source + 1` is already past both, the offset is 1. Otherwise it is the distance to
    // `wanted`, modulo 2^32.
    const isAhead = [former, wanted].every((serial) => serialNewer(serialAdd(source, 1), serial));
    return isAhead ? 1 : (wanted - source) >>> 0;
  }
  // The sum is newer for any source in the lower half of all serials, where dates and times are.
  return former + 2 * SERIAL_STEP < SERIAL_STEP_MAX ? wanted : null;
}

/**
 * Chooses the keys that CDS records will name (M2). It takes the first of these sets that has a key
 * that signs the DNSKEY records: the keys in the former signer's CDS or CDNSKEY records, the keys
 * with a DS, or the KSKs and CSKs that are not revoked.
 */
function chooseKeysForParent(
  apex: string,
  { keys, rdatasOf }: Served,
  view: ParentView,
): ServedKey[] {
  // A CDS has the form of a DS, so the CDS records are matched as if the parent had answered with
  // them.
  const cds = { sets: [{ rdatas: rdatasOf(Type.CDS), ttlSecs: 0 }], trouble: "" };
  const idsInCds = matchDsToKeys(
    cds,
    apex,
    keys.map(({ key }) => key),
  ).atAny;

  const choices = [
    ({ key }: ServedKey) =>
      idsInCds.includes(key.id) ||
      rdatasOf(Type.CDNSKEY).some((cdnskey) => sameOctets(cdnskey, dnskeyOf(key))),
    ({ key }: ServedKey) => view.atAny.includes(key.id),
    ({ key, role, signsKeys }: ServedKey) =>
      signsKeys && role !== "zsk" && (flagsOf(dnskeyOf(key)) & FLAG_REVOKED) === 0,
  ];
  return (
    choices
      .map((fits) => keys.filter(fits))
      .find((candidates) => candidates.some((candidate) => candidate.signsKeys)) ?? []
  );
}

function describeIdleKeys({ keys }: KeyState): string[] {
  return keys
    .filter(({ signsKeys, signsZone }) => !signsKeys && !signsZone)
    .map(({ tag, isPublicOnly }) => {
      const text = `key ${tag} signs nothing, and stays published until the next rollover of its role`;
      return isPublicOnly
        ? `${text}. If it is another provider's, put its DNSKEY into the zone`
        : text;
    });
}

/** `algorithms` are those of the parent's DS records. */
function describeParent({ trouble }: ParentAnswers, { algorithms }: ParentView): string[] {
  if (trouble !== "") return [`the DS was not compared at all servers of the parent: ${trouble}`];
  return algorithms.length > 0 ? [] : ["the parent has no DS; CDS records will ask for one"];
}

function describeZoneChanges(
  { rdatasOf, expiresAt }: Served,
  state: KeyState,
  now: number,
): string[] {
  const [parameters] = rdatasOf(Type.NSEC3PARAM);
  const { denial } = signingSpecFromState(state);
  const notes: string[] = [];
  // The former signer used NSEC3 if it has an NSEC3PARAM record. Note a change between NSEC and
  // NSEC3, or else of the parameters.
  if ((denial === "nsec3") !== (parameters !== undefined)) {
    notes.push(`the zone changes to ${denial.toUpperCase()}, as its signing policy says`);
  } else if (parameters !== undefined && !sameOctets(parameters, NSEC3_PARAMETERS)) {
    notes.push("NSEC3 continues without salt and iterations (RFC 9276)");
  }
  if (expiresAt < now) {
    notes.push(`signatures expired at ${dateText(expiresAt)}: the keys may have changed since`);
  }
  return notes;
}
