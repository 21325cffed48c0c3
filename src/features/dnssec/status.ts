// SPDX-License-Identifier: Apache-2.0
/** All that `azimuth dnssec status` shows of a zone. */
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
import { isKeyState, type KeyState, specOf } from "../../serving/sign/key-state.ts";
import { dateText, describe, type KeyStatus } from "../../serving/sign/key-status.ts";
import { nextRenewal } from "../../serving/sign/windows.ts";
import { doubtText } from "./reports.ts";
import type { DnssecDocument } from "./schemas.ts";
import { NO_OPTION, standingOf } from "./standing.ts";
import type { Parts } from "./wiring.ts";

const timeOf = (secs: number | null | undefined): string | null =>
  Number.isFinite(secs) ? dateText(secs!) : null;

/** Null for a zone that has nothing to do with signing. */
export function statusOf(parts: Parts, apex: string): DnssecDocument | null {
  const { host, clock, keyring } = parts;
  const known = parts.factsOf(apex);
  if (known === null) return null;
  const { zone, facts } = known;
  const [now, doubt] = [clock.nowSecs(), clock.doubt()];
  const { phase, condition, problem, lacksOption, expiresAt, servedStep } = standingOf(known, now);
  const state = isKeyState(known.state) ? known.state : null;
  const status = state && describe(state, now);
  const ends = facts?.windows.map(({ expiration }) => expiration) ?? [];
  const owners = host.loop.core.zones.get(apex)?.owners ?? 0;
  const isRenewed = state !== null && ends.length > 0 && known.fault === null;
  return {
    zone: apex,
    policy: typeof zone.dnssec === "object" ? zone.dnssec.id : (zone.dnssec ?? null),
    phase,
    condition,
    since: timeOf(status?.since),
    next: status?.next ?? "the zone is signed when it has keys",
    ...(status?.nextStep !== undefined && { nextStep: status.nextStep }),
    nextAt: timeOf(status?.until),
    waitsFor: [...(status?.waitsFor ?? [])],
    action: status?.action ?? null,
    problems: [
      ...(problem === "" ? [] : [problem]),
      ...(lacksOption ? [`the zone has no option dnssec: ${NO_OPTION}`] : []),
      // Such as a cluster in which no server signs.
      ...(facts === null && !keyring.isSigner() ? keyring.warnings() : []),
      ...(doubt === null ? [] : [doubtText(doubt)]),
    ],
    notes: isRenewed ? [...backupNotes(parts, state), ...signatureNotes(parts, state)] : [],
    keys: state === null ? [] : keysOf(apex, state, status!),
    dnskeyTtlSecs: state?.policy.dnskeyTtlSecs ?? 0,
    denial: state && specOf(state).denial,
    step: state?.step ?? 0,
    servedStep,
    expiresAt: timeOf(expiresAt),
    renewsAt: isRenewed
      ? timeOf(nextRenewal(specOf(state), nameFromText(apex)!, owners, now))
      : null,
    signedUntil: ends.length === 0 ? null : dateText(Math.max(...ends, clock.lastExpirySecs)),
    variants: facts?.variants ?? 0,
  };
}

function keysOf(apex: string, { keys }: KeyState, { dsKeys }: KeyStatus): DnssecDocument["keys"] {
  return keys.map((key) => {
    const { id, tag, algorithm, role, signsKeys, signsZone } = key;
    const dnskey = dnskeyOf(key);
    const hasDs = dsKeys.some((one) => one.id === id);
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

/** Without any backup by Azimuth, the operator may have another way. */
function backupNotes({ host, keyring }: Parts, { keys }: KeyState): string[] {
  const savedAt = keyring.isSigner() ? lastBackupAt(host.stateFolder) : null;
  if (savedAt === null) return [];
  return keys
    .filter(({ since }) => since > savedAt)
    .map(
      ({ tag }) =>
        `key ${tag} is newer than the backup of ${dateText(savedAt)}: run \`azimuth backup\``,
    );
}

function signatureNotes({ host, keyring }: Parts, { keys }: KeyState): string[] {
  const hasEcdsa = keys.some(({ algorithm }) => ALGORITHMS.get(algorithm)?.kind === "ec");
  const why = hasEcdsa && host.data.node.cluster && keyring.isSigner() ? whyNotDeterministic() : "";
  return why === ""
    ? []
    : [`the signatures of this server differ from those of other signers: ${why}`];
}
