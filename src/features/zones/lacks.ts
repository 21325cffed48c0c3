// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of zone settings that are valid and stored, but do not work on some server of the cluster:
 * a TSIG secret is missing or differs there, or the zone is not signed there. The servers are asked
 * by survey. The warnings name no file, because the caller may be a customer.
 */

import { listText } from "../../base/common/list-text.ts";
import { getCluster } from "../../cluster/access.ts";
import { findSparedKeys, fingerprintTsigSecret } from "../../reconciler/reload/keyring.ts";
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

/** A group of servers: some of their names, and the number of all. */
type Servers = Pick<SharedNote, "servers" | "count">;

/** Returns this server's answer to the surveys of this file, or null for another topic. */
export function answerLacksSurvey(
  { configuration, loop }: Host,
  question: SurveyQuestion,
): SurveyPart | null {
  if (question.topic === "secrets") {
    const state = configuration.desired();
    // Spared keys are those whose files a follower lacks and does not need.
    const spared = findSparedKeys(configuration.state.loaded.node, state.keys, () => state);
    const keys = state.keys.filter((key) => hasFile(key) && !spared.has(key.id));
    return makeSurveyPart(keys.map((key) => `${key.id} ${fingerprintTsigSecret(key)}`));
  }

  if (question.topic !== "unsigned") return null;

  const isSigned = loop.core.zones.has(question.zone) && loop.signing.factsOf(question.zone);
  return makeSurveyPart(isSigned ? [] : [question.zone]);
}

/**
 * Makes an answer with one empty note for each key. The survey collects the servers that have sent
 * each key.
 */
function makeSurveyPart(keys: readonly string[]): SurveyPart {
  return { sums: new Map(), notes: new Map(keys.map((key) => [key, { text: "", rank: 0 }])) };
}

/**
 * Warns if a zone that should be signed is not, after the wait for its first keys. For a new zone
 * the other servers are not asked, because they serve it only when it is signed. `absent` has the
 * servers that the reply already names as unreachable.
 */
export async function collectSigningWarnings(
  host: Host,
  zone: string,
  isNew: boolean,
  absent: readonly string[],
): Promise<string[]> {
  const advice = `see \`azimuth dnssec status ${zone}\``;
  if (!host.loop.signing.factsOf(zone)) return [`${zone} is not signed yet: ${advice}`];

  const survey = isNew ? null : await getCluster(host.services).survey({ topic: "unsigned", zone });
  const unsignedServers = survey?.notes.get(zone);
  const unsigned = unsignedServers
    ? [`${zone} is not signed on ${formatServers([unsignedServers])}: ${advice}`]
    : [];
  return [...unsigned, ...warnOfUncheckedServers(`${zone}: its signatures`, survey, absent)];
}

/** Warns of each TSIG key of the zone that some server or follower cannot verify. */
export async function listSecretWarnings(
  host: Host,
  { apex, transfer }: Zone,
  absent: readonly string[],
): Promise<string[]> {
  const state = host.configuration.desired();
  const zoneKeyIds = new Set(listZoneKeys(transfer, state));
  // Keys that carry their secret are the same on all servers. Each other key needs a file, or else
  // is missing.
  const keys = state.keys.filter(({ id, secret }) => secret === "" && zoneKeyIds.has(id));
  const survey = keys.some(hasFile)
    ? await getCluster(host.services).survey({ topic: "secrets" })
    : null;

  // Without a cluster there is no survey, and only this server's secret is judged.
  const thisServer = { servers: [host.data.node.name], count: 1 };
  const faults = keys.flatMap((key) => {
    const reasons = hasFile(key)
      ? describeSecretFaults(
          key,
          survey?.notes ?? new Map([[`${key.id} ${fingerprintTsigSecret(key)}`, thisServer]]),
        )
      : ["the API has no such key: add a TSIG key of that name, or remove it from the zone"];
    const consequence = `${apex}: transfers, updates and NOTIFY with the key ${key.id} can fail`;
    return reasons.map((reason) => `${consequence}, because ${reason}`);
  });
  return [...faults, ...warnOfUncheckedServers(`${apex}: its TSIG secrets`, survey, absent)];
}

/**
 * Warns of the servers that did not answer the survey, so that they do not appear healthy. Those in
 * `absent` are left out, because the reply already names them.
 */
function warnOfUncheckedServers(
  subject: string,
  survey: Survey | null,
  absent: readonly string[],
): string[] {
  const missing = survey?.coverage.missing.map(({ name }) => name) ?? [];
  const names = missing.filter((name) => !absent.includes(name));
  return names.length === 0
    ? []
    : [`${subject} could not be checked on ${listText(names, NAMED_MAX)}`];
}

const hasFile = ({ secretFile }: TsigKey): boolean => secretFile !== "";

/**
 * Describes where the secret of a key is unreadable or differs. The keys of `serversBySecret` are
 * `<id> <fingerprint>`, with an empty fingerprint for an unreadable secret. The secret that most
 * servers have counts as the right one.
 */
function describeSecretFaults(
  { id }: TsigKey,
  serversBySecret: ReadonlyMap<string, Servers>,
): string[] {
  const unreadableKey = `${id} `;
  const readable = [...serversBySecret].filter(
    ([key]) => key.startsWith(unreadableKey) && key !== unreadableKey,
  );
  const [, ...differingGroups] = readable
    .map(([, servers]) => servers)
    .sort((a, b) => b.count - a.count);
  return [
    ...(serversBySecret.has(unreadableKey)
      ? [`its secret cannot be read on ${formatServers([serversBySecret.get(unreadableKey)!])}`]
      : []),
    ...(differingGroups.length > 0
      ? [`its secret differs on ${formatServers(differingGroups)}`]
      : []),
  ];
}

function formatServers(groups: readonly Servers[]): string {
  const names = groups.flatMap(({ servers }) => servers).slice(0, NAMED_MAX);
  const more = groups.reduce((sum, { count }) => sum + count, -names.length);
  return `${names.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
