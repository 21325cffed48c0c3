// SPDX-License-Identifier: Apache-2.0
/** Reads the statuses that a follower reports, with a bound on every list and text. */

import type { FollowerDocument, FollowerStatus } from "../../state/revision/followers.ts";
import type { ServerReport, ZoneSerial } from "../../state/revision/served.ts";
import type { LocalForced } from "../../steering/planning/forced.ts";
import { LOCAL_FORCED_MAX } from "../../steering/planning/forced.ts";

/** The most statuses in the report of a relay. */
const REPORTED_MAX = 1000;
/** The most items in a list of one status, and the most characters in a text. */
const REASONS_MAX = 12;
const TEXT_MAX = 1000;

const readText = (value: unknown): string => String(value ?? "").slice(0, TEXT_MAX);
const readInteger = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);
const readTexts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.slice(0, REASONS_MAX).map(readText) : [];
const asRecord = (value: unknown): Record<string, unknown> => ({ ...(value as object) });

/** Sanitises the statuses from a follower, which may be hostile. */
export function readStatuses(raw: unknown): readonly FollowerStatus[] {
  if (!Array.isArray(raw)) return [];

  return raw.slice(0, REPORTED_MAX).map((value) => {
    const { name, follows, revision, sinceMs, generation, reasons, refused, report, store } =
      asRecord(value);
    const { version, digest } = asRecord(store);
    const { reason, isOlder } = asRecord(asRecord(value)["refusal"]);
    return {
      name: readText(name),
      follows: readText(follows),
      revision: readInteger(revision),
      sinceMs: Math.min(Math.max(0, readInteger(sinceMs)), Date.now()),
      generation: readText(generation),
      reasons: readTexts(reasons),
      refused: readInteger(refused),
      ...(reason !== undefined && {
        refusal: { reason: readText(reason), isOlder: isOlder === true },
      }),
      report: readReport(report),
      store: { version: readInteger(version), digest: readText(digest), isShared: true },
    };
  });
}

function readReport(raw: unknown): ServerReport {
  const { digest = null, warnings, localForced, serials, signing, signedUntil } = asRecord(raw);
  const { serialsDigest } = asRecord(raw);
  return {
    digest: digest === null ? null : readDigest(digest),
    warnings: readTexts(warnings),
    ...(Array.isArray(localForced) && {
      localForced: localForced.slice(0, LOCAL_FORCED_MAX).map(readLocalForced),
    }),
    ...(Array.isArray(serials) && { serials: serials.slice(0, REASONS_MAX).map(readSerial) }),
    ...(signing === "receiver" && { signing }),
    ...(signedUntil !== undefined && { signedUntil: readText(signedUntil) }),
    ...(serialsDigest !== undefined && { serialsDigest: readText(serialsDigest) }),
  };
}

function readSerial(raw: unknown): ZoneSerial {
  const { zone, serial } = asRecord(raw);
  // A serial is an unsigned 32-bit number.
  return { zone: readText(zone), serial: readInteger(serial) >>> 0 };
}

function readLocalForced(raw: unknown): LocalForced {
  const { subject, state } = asRecord(raw);
  return {
    subject: readText(subject),
    state: state === "up" || state === "down" ? state : "draining",
  };
}

function readDigest(raw: unknown): ServerReport["digest"] {
  const { revision, version, zones, steering, maps, drains, storeVersion, signals } = asRecord(raw);
  return {
    revision: readInteger(revision),
    version: readText(version),
    zones: readText(zones),
    steering: readText(steering),
    maps: readText(maps),
    drains: readText(drains),
    ...(signals !== undefined && { signals: readText(signals) }),
    ...(storeVersion !== undefined && { storeVersion: readInteger(storeVersion) }),
  };
}

export function followerDocument({ sinceMs, ...status }: FollowerStatus): FollowerDocument {
  return { ...status, since: new Date(sinceMs).toISOString() };
}
