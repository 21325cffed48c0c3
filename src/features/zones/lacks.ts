// SPDX-License-Identifier: Apache-2.0
/**
 * Settings that are valid and stored, and yet do not work on some server, because its own secrets are missing or wrong.
 * The warnings name no file, since the caller may be a customer.
 */

import { listText } from "../../base/common/list-text.ts";
import { getCluster } from "../../cluster/access.ts";
import { findSparedKeys, fingerprintOf } from "../../reconciler/reload/keyring.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type {
  SharedNote,
  Survey,
  SurveyPart,
  SurveyQuestion,
} from "../../state/documents/survey.ts";
import { listZoneKeys } from "../../steering/resource/key-uses.ts";
import type { TsigKey, Zone } from "../../steering/resource/types.ts";

const NAMED_MAX = 5;

type Servers = Pick<SharedNote, "servers" | "count">;

/** The answer of this server to the surveys below. */
export function lacksPart(
  { configuration, loop }: Host,
  question: SurveyQuestion,
): SurveyPart | null {
  if (question.topic === "secrets") {
    const state = configuration.desired();
    const spared = findSparedKeys(configuration.state.loaded.node, state.keys, () => state);
    const keys = state.keys.filter((key) => hasFile(key) && !spared.has(key.id));
    return partOf(keys.map((key) => `${key.id} ${fingerprintOf(key)}`));
  }
  if (question.topic === "private-zones") return partOf([]);
  if (question.topic !== "unsigned") return null;
  const isSigned = loop.core.zones.has(question.zone) && loop.signing.factsOf(question.zone);
  return partOf(isSigned ? [] : [question.zone]);
}

function partOf(keys: readonly string[]): SurveyPart {
  return { sums: new Map(), notes: new Map(keys.map((key) => [key, { text: "", rank: 0 }])) };
}

/** For a zone that is to be signed, after the wait for its first keys. A new one is served only when it is signed. */
export async function signingWarnings(
  host: Host,
  zone: string,
  isNew: boolean,
  absent: readonly string[],
): Promise<string[]> {
  const advice = `see \`azimuth dnssec status ${zone}\``;
  if (!host.loop.signing.factsOf(zone)) return [`${zone} is not signed yet: ${advice}`];
  const survey = isNew ? null : await getCluster(host.services).survey({ topic: "unsigned", zone });
  const lack = survey?.notes.get(zone);
  const unsigned = lack ? [`${zone} is not signed on ${serversText([lack])}: ${advice}`] : [];
  return [...unsigned, ...unchecked(`${zone}: its signatures`, survey, absent)];
}

/** One for each TSIG key of the zone that some server or follower cannot verify. */
export async function secretWarnings(
  host: Host,
  { apex, transfer }: Zone,
  absent: readonly string[],
): Promise<string[]> {
  const state = host.configuration.desired();
  const named = new Set(listZoneKeys(transfer, state));
  const keys = state.keys.filter(({ id, secret }) => secret === "" && named.has(id));
  const survey = keys.some(hasFile)
    ? await getCluster(host.services).survey({ topic: "secrets" })
    : null;
  const here = { servers: [host.data.node.name], count: 1 };
  const faults = keys.flatMap((key) => {
    const reasons = hasFile(key)
      ? fileFaults(key, survey?.notes ?? new Map([[`${key.id} ${fingerprintOf(key)}`, here]]))
      : ["the API has no such key: add a TSIG key of that name, or remove it from the zone"];
    const what = `${apex}: transfers, updates and NOTIFY with the key ${key.id} can fail`;
    return reasons.map((why) => `${what}, because ${why}`);
  });
  return [...faults, ...unchecked(`${apex}: its TSIG secrets`, survey, absent)];
}

/** Versions before 0.6.0 ignore `allowQuery` in the store. They do not answer this survey either. */
export async function privacyWarnings(host: Host, { apex, transfer }: Zone): Promise<string[]> {
  if (transfer.allowQuery === undefined) return [];

  const survey = await getCluster(host.services).survey({ topic: "private-zones" });
  const names = survey?.coverage.missing.map(({ name }) => name) ?? [];
  if (names.length === 0) return [];
  return [
    `${apex}: ${listText(names, NAMED_MAX)} did not confirm allowQuery; a server before version 0.6.0 answers everybody`,
  ];
}

/** Silence must not look like health. `absent`: those that the reply names anyway. */
function unchecked(what: string, survey: Survey | null, absent: readonly string[]): string[] {
  const missing = survey?.coverage.missing.map(({ name }) => name) ?? [];
  const names = missing.filter((name) => !absent.includes(name));
  return names.length === 0
    ? []
    : [`${what} could not be checked on ${listText(names, NAMED_MAX)}`];
}

const hasFile = ({ secretFile }: TsigKey): boolean => secretFile !== "";

/** `found`: by id and fingerprint. The secret of most servers counts as the right one. */
function fileFaults({ id }: TsigKey, found: ReadonlyMap<string, Servers>): string[] {
  const none = `${id} `;
  const read = [...found].filter(([key]) => key.startsWith(none) && key !== none);
  const [, ...others] = read.map(([, servers]) => servers).sort((a, b) => b.count - a.count);
  return [
    ...(found.has(none) ? [`its secret cannot be read on ${serversText([found.get(none)!])}`] : []),
    ...(others.length > 0 ? [`its secret differs on ${serversText(others)}`] : []),
  ];
}

function serversText(groups: readonly Servers[]): string {
  const names = groups.flatMap(({ servers }) => servers).slice(0, NAMED_MAX);
  const more = groups.reduce((sum, { count }) => sum + count, -names.length);
  return `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
