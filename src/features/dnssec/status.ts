// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the status document of one signed zone, which the API returns and `azimuth dnssec status`
 * prints: its keys, the next step of a rollover, problems, and the lifetime of its signatures.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import { ALGORITHMS } from "../../runtime/keys/algorithms.ts";
import { lastBackupAt } from "../../runtime/keys/backup-mark.ts";
import { whyNotDeterministic } from "../../runtime/keys/ecdsa.ts";
import { digest } from "../../runtime/keys/key-pair.ts";
import {
  DS_SHA256,
  dnskeyOf,
  dnskeyText,
  dsRdata,
  dsText,
} from "../../serving/sign/key-records.ts";
import { isKeyState, type KeyState, signingSpecFromState } from "../../serving/sign/key-state.ts";
import { dateText, describeKeyState, type KeyStatus } from "../../serving/sign/key-status.ts";
import { computeNextRenewal } from "../../serving/sign/windows.ts";
import { describeClockDoubt } from "./reports.ts";
import type { DnssecDocument } from "./schemas.ts";
import { assessZoneSigning, NO_OPTION } from "./summary.ts";
import type { Parts } from "./wiring.ts";

const formatOptionalTime = (secs: number | null | undefined): string | null =>
  Number.isFinite(secs) ? dateText(secs!) : null;

/** Returns null for a zone that is neither signed nor meant to be. */
export function buildDnssecStatus(parts: Parts, apex: string): DnssecDocument | null {
  const { host, clock, keyring } = parts;
  const zoneFacts = parts.factsOf(apex);
  if (zoneFacts === null) return null;

  const { zone, facts } = zoneFacts;
  const [now, doubt] = [clock.nowSecs(), clock.doubt()];
  const { phase, condition, problem, lacksOption, expiresAt, servedStep } = assessZoneSigning(
    zoneFacts,
    now,
  );
  const state = isKeyState(zoneFacts.state) ? zoneFacts.state : null;
  const status = state && describeKeyState(state, now);
  // The signatures of a zone are divided into windows, each with its own expiration.
  const expirations = facts?.windows.map(({ expiration }) => expiration) ?? [];
  // The number of names in the zone, on which the schedule of renewals depends.
  const owners = host.loop.core.zones.get(apex)?.owners ?? 0;
  // Renewals go on only while the zone has a key state, signatures, and no fault.
  const isRenewed = state !== null && expirations.length > 0 && zoneFacts.fault === null;

  return {
    zone: apex,
    policy: typeof zone.dnssec === "object" ? zone.dnssec.id : (zone.dnssec ?? null),
    phase,
    condition,
    since: formatOptionalTime(status?.since),
    next: status?.next ?? "the zone is signed when it has keys",
    ...(status?.nextStep !== undefined && { nextStep: status.nextStep }),
    nextAt: formatOptionalTime(status?.until),
    waitsFor: [...(status?.waitsFor ?? [])],
    action: status?.action ?? null,
    problems: [
      ...(problem === "" ? [] : [problem]),
      ...(lacksOption ? [`the zone has no option dnssec: ${NO_OPTION}`] : []),
      // The keyring's warnings explain why nothing is signed, for example that no server of the
      // cluster is a signer.
      ...(facts === null && !keyring.isSigner() ? keyring.warnings() : []),
      ...(doubt === null ? [] : [describeClockDoubt(doubt)]),
    ],
    notes: isRenewed
      ? [...noteKeysWithoutBackup(parts, state), ...noteDifferingSignatures(parts, state)]
      : [],
    keys: state === null ? [] : describeKeys(apex, state, status!),
    dnskeyTtlSecs: state?.policy.dnskeyTtlSecs ?? 0,
    denial: state && signingSpecFromState(state).denial,
    step: state?.step ?? 0,
    servedStep,
    expiresAt: formatOptionalTime(expiresAt),
    renewsAt: isRenewed
      ? formatOptionalTime(
          computeNextRenewal(signingSpecFromState(state), nameFromText(apex)!, owners, now),
        )
      : null,
    /**
     * When the last signature expires, including those that were extended while the clock was in
     * doubt. `expiresAt` is for the first.
     */
    signedUntil:
      expirations.length === 0 ? null : dateText(Math.max(...expirations, clock.lastExpirySecs)),
    variants: facts?.variants ?? 0,
  };
}

function describeKeys(
  apex: string,
  { keys }: KeyState,
  { dsKeys }: KeyStatus,
): DnssecDocument["keys"] {
  return keys.map((key) => {
    const { id, tag, algorithm, role, signsKeys, signsZone } = key;
    const dnskey = dnskeyOf(key);
    // Whether the parent should have a DS for this key, not whether it has one.
    const hasDs = dsKeys.some((dsKey) => dsKey.id === id);
    return {
      id,
      tag,
      algorithm,
      role,
      since: dateText(key.since),
      published: key.isPublished,
      signsKeys,
      signsZone,
      dnskey: dnskeyText(dnskey),
      ds: hasDs ? dsText(dsRdata(nameFromText(apex)!, dnskey, DS_SHA256, digest)) : null,
    };
  });
}

/**
 * Notes the keys that are newer than the last backup. If Azimuth never made one there is no note,
 * since the operator may use another tool.
 */
function noteKeysWithoutBackup({ host, keyring }: Parts, { keys }: KeyState): string[] {
  const savedAt = keyring.isSigner() ? lastBackupAt(host.stateFolder) : null;
  if (savedAt === null) return [];
  return keys
    .filter(({ since }) => since > savedAt)
    .map(
      ({ tag }) =>
        `key ${tag} is newer than the backup of ${dateText(savedAt)}: run \`azimuth backup\``,
    );
}

/**
 * Notes if this signer's ECDSA signatures are random, so that they differ from those of the other
 * signers.
 */
function noteDifferingSignatures({ host, keyring }: Parts, { keys }: KeyState): string[] {
  const hasEcdsa = keys.some(({ algorithm }) => ALGORITHMS.get(algorithm)?.kind === "ec");
  const why = hasEcdsa && host.data.node.cluster && keyring.isSigner() ? whyNotDeterministic() : "";
  return why === ""
    ? []
    : [`the signatures of this server differ from those of other signers: ${why}`];
}
