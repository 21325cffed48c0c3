// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the zones that the other server signs with DNSSEC. They get a signing policy with
 * `imported`, so Azimuth neither generates a key for them nor serves them unsigned. A note gives
 * the command that imports their keys.
 *
 * No policy names an algorithm: the keys decide it, and another one would begin a rollover.
 */
import { join } from "node:path";
import { errorsOf, mainFault } from "../../base/common/faults.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName } from "../../dns/protocol/names.ts";
import { rrsetToLines } from "../../dns/zone/master.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "../../dns/zone/records.ts";
import { zoneFileName } from "../../runtime/keys/key-folder.ts";
import { DAY_SECS, DEFAULT_SIGNING } from "../../steering/resource/signing.ts";
import { type Draft, type DraftZone, note, noteZoneSetting, type Place } from "./draft.ts";
import { readZoneOctets } from "./read.ts";
import { scanZoneFile } from "./zone-records.ts";

/**
 * How the other server signs a zone. An absent time means our default, and an absent key lifetime
 * means unlimited.
 */
export interface FormerSigner {
  /** The name of its policy. */
  readonly name: string;
  /** Where its private keys are; null if that is not known. */
  readonly keys: string | readonly string[] | null;
  readonly hasNsec3?: boolean;
  /** How long a signature is valid. */
  readonly validitySecs?: number | undefined;
  /** How long before its expiry a signature is replaced. */
  readonly refreshSecs?: number | undefined;
  /** The lifetimes of the ZSK, and below of the KSK. */
  readonly zskSecs?: number | undefined;
  readonly kskSecs?: number | undefined;
  readonly dnskeyTtlSecs?: number | undefined;
  /** The time added to each step of a rollover, for safety. */
  readonly marginSecs?: number | undefined;
  /** The servers at which a new DS record is looked for. */
  readonly parents?: readonly string[];
}

/** BIND keeps the state of its work in records of this type. */
const BIND_STATE_TYPE = 65_534;
const GENERATED: ReadonlySet<number> = new Set([Type.RRSIG, Type.NSEC, Type.NSEC3]);
const GENERATED_AT_APEX: ReadonlySet<number> = new Set([
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.NSEC3PARAM,
  Type.ZONEMD,
  BIND_STATE_TYPE,
]);
/** Signatures and proofs of denial. */
export const isSignature = (type: number): boolean => GENERATED.has(type);
/** Whether a record of a signed zone comes from its signer. */
export const isFromSigner = (type: number, isApex: boolean): boolean =>
  GENERATED.has(type) || (isApex && GENERATED_AT_APEX.has(type));

/** The upper limit of `dnskeyTtlSecs` and `marginSecs` in a policy. */
const SECS_MAX = 30 * DAY_SECS;

/**
 * Returns the zone with a signing policy and a file without signatures, and notes that it waits for
 * its keys.
 */
export function convertSignedZone(
  draft: Draft,
  at: Place,
  apex: string,
  signer: FormerSigner,
  zone: DraftZone,
): DraftZone {
  const command = buildKeyImportCommand(draft, apex, signer);
  note(
    draft,
    at,
    `zone ${apex}: it is signed, and is not served until its keys are imported: ${command}`,
    { kind: "waiting", zone: apex },
  );
  const file =
    zone.file === undefined ? {} : { file: removeSignatures(draft, at, apex, zone.file) };
  return { ...zone, ...file, dnssec: addSigningPolicy(draft, signer) };
}

/**
 * Builds the shell command that imports a zone's keys. `--from` is the old server: the first listen
 * address, or loopback for 0.0.0.0 and [::]. KEYS is a placeholder if their place is not known.
 */
export function buildKeyImportCommand(
  { listen }: Draft,
  apex: string,
  { keys }: FormerSigner,
): string {
  const [address = "127.0.0.1:53"] = listen;
  const from = address.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]/, "[::1]");
  const words = [apex, keys ?? "KEYS", "--from", from, "--offline"]
    .flat()
    .map((word) => (/^[\w./:=+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`));
  return `azimuth dnssec import ${words.join(" ")}`;
}

/** Adds the signer's policy to the draft, unless an equal one exists, and returns its id. */
export function addSigningPolicy({ signing }: Draft, signer: FormerSigner): string {
  const fields = buildPolicyFields(signer);
  const baseId = signer.name
    .toLowerCase()
    .replaceAll(/[^a-z0-9._-]/g, "-")
    .slice(0, 40);
  // Try `from-name`, `from-name-2` and so on, until an id is free or has the same fields.
  for (let number = 1; ; number += 1) {
    const id = `from-${baseId}${number === 1 ? "" : `-${number}`}`;
    if (!signing.has(id)) signing.set(id, fields);
    if (JSON.stringify(signing.get(id)) === JSON.stringify(fields)) return id;
  }
}

/** Builds the entry of the section `signing`. Values that equal our defaults are omitted. */
function buildPolicyFields(signer: FormerSigner): object {
  const defaults = DEFAULT_SIGNING;
  const { validitySecs = defaults.validitySecs, refreshSecs = 0, parents = [] } = signer;
  const toDays = (secs = 0) => (secs > 0 ? Number((secs / DAY_SECS).toFixed(5)) : undefined);
  const unlessDefault = (secs: number | undefined, defaultSecs: number) =>
    secs === undefined || secs === defaultSecs ? undefined : Math.min(secs, SECS_MAX);

  // `ageSecs` is the age at which the old signer renewed a signature. By default we renew at a
  // fixed share of the validity, earlier than most signers, which leaves more time for a repair. So
  // the old age is used only if it is lower still.
  const ageSecs = validitySecs - refreshSecs;
  const isEarlier = ageSecs < (validitySecs * defaults.renewSecs) / defaults.validitySecs;

  const fields = {
    imported: true,
    denial: signer.hasNsec3 ? "nsec3" : undefined,
    validityDays: validitySecs === defaults.validitySecs ? undefined : toDays(validitySecs),
    renewDays: isEarlier ? toDays(ageSecs) : undefined,
    zskDays: toDays(signer.zskSecs),
    kskDays: toDays(signer.kskSecs),
    dnskeyTtlSecs: unlessDefault(signer.dnskeyTtlSecs || undefined, defaults.dnskeyTtlSecs),
    marginSecs: unlessDefault(signer.marginSecs, defaults.marginSecs),
    parents: parents.length > 0 ? parents : undefined,
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

/**
 * Returns the file, or a copy without the records that the signer has added. An unreadable file is
 * left for the check to report.
 */
function removeSignatures(draft: Draft, at: Place, apex: string, file: string): string {
  const octets = readZoneOctets(file);
  if (typeof octets === "string") return file;

  const { value: zone, faults } = scanZoneFile({ apex, file, ...draft.zoneSyntax }, octets);
  const records = Array.from({ length: zone.recordCount }, (_, i) => i);
  if (!records.some((i) => isSignature(recordType(zone, i)))) return file;

  const error = mainFault(errorsOf(faults));
  if (error) {
    noteZoneSetting(draft, error.place, apex, `its signatures cannot be removed: ${error.detail}`);
    return file;
  }

  const lines = records.map((i) => {
    const [owner, type] = [recordOwner(zone, i), recordType(zone, i)];
    if (isFromSigner(type, equalName(owner, zone.apex))) return "";
    return rrsetToLines({ owner, type, ttl: recordTtl(zone, i), rdatas: [recordRdata(zone, i)] });
  });

  const path = join(draft.zonesFolder, `${zoneFileName(apex === "." ? apex : `${apex}.`)}.zone`);
  draft.files.push({ path, text: lines.join("") });
  noteZoneSetting(
    draft,
    at,
    apex,
    `its file is signed, so ${path} takes its place, without signatures and keys`,
  );
  return path;
}

/** Parses a duration such as `1d12h`, with these units. Returns undefined for any other text. */
export function parseImportedDuration(
  text: string,
  units: Readonly<Record<string, number>>,
): number | undefined {
  const parts = [...text.matchAll(/(\d+)(\D?)/g)];
  if (parts.length === 0 || parts.map(([match]) => match).join("") !== text) return undefined;
  const secs = parts.reduce((sum, [, n, unit]) => sum + Number(n) * (unit ? units[unit]! : 1), 0);
  return Number.isNaN(secs) ? undefined : secs;
}

export const TIME_UNITS = { s: 1, m: 60, h: 3600, d: DAY_SECS, w: 7 * DAY_SECS };
