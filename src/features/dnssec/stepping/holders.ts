// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the "holders" of a zone, which hold up its key rollover: the servers, followers,
 * secondaries and other providers (RFC 8901) that do not serve its latest key state yet.
 * `state.step` numbers the changes of that state. The waiting time of a rollover's phase starts
 * only when there are no holders. An operator can "dismiss" an absent server, so that it is no
 * longer awaited.
 */
import { findPhaseRow } from "../../../serving/sign/key-phases.ts";
import type { KeyState } from "../../../serving/sign/key-state.ts";
import { dateText } from "../../../serving/sign/key-status.ts";
import { listKeysForProviders } from "../../../serving/sign/key-steps.ts";
import { keyScope } from "../../../state/store/key-rows.ts";
import { OTHER_ZONES_SCOPE } from "../key-book.ts";
import { classifyAbsentServers, listPresentServers } from "./roster.ts";
import type { Awaited, Tools } from "./tools.ts";

export interface Holders {
  /** One line for each holder; none if all serve the step. */
  readonly texts: readonly string[];
  /** The largest TTL of the other providers' DNSKEY records. */
  readonly providerTtl: number;
}

const TEXTS_MAX = 5;
/**
 * A dismissal (`azimuth dnssec confirm absent`) of a secondary ends after this time, not at its
 * return, because it may return for some zones only.
 */
const DISMISSED_SECS = 30 * 86_400;
const describeDismissal = (name: string): string =>
  `if it serves nothing any more, run \`azimuth dnssec confirm absent ${name}\``;

/**
 * Finds the holders. `state` must be the key state in the store. If this server does not serve the
 * step itself, it is the only one listed.
 */
export async function findHolders(tools: Tools, apex: string, state: KeyState): Promise<Holders> {
  const { loop, data } = tools.shared.host;
  const serial = tools.secondaries.serialOf(apex);
  if (serial === null || (loop.signing.factsOf(apex)?.step ?? 0) < state.step) {
    const reason =
      loop.signing.faultOf(apex)?.detail ?? "it does not serve the zone with the latest keys yet";
    return { texts: [`${data.node.name}: ${reason}`], providerTtl: 0 };
  }

  // `awaited` remembers between checks the first serial that was served in this phase, which
  // secondaries must reach, and the servers that still lacked the step.
  const phaseId = `${state.since} ${state.phase} ${state.isLeaving}`;
  const remembered = tools.awaited.get(apex);
  // What was remembered is reused within one waiting phase. Outside such a phase (`findPhaseRow`
  // gives null), the check is for a lowered TTL. Only the present version is sure to have that, so
  // its serial is awaited.
  const canReuse = remembered?.phase === phaseId && findPhaseRow(state) !== null;
  const awaited = canReuse ? remembered : { phase: phaseId, serial, names: null };
  tools.awaited.set(apex, awaited);

  const [servers, secondaries, providers] = await Promise.all([
    listServersBehind(tools, apex, state, awaited),
    listSecondariesBehind(tools, apex, state, awaited.serial),
    listProvidersBehind(tools, apex, state),
  ]);

  const all = [...servers, ...secondaries, ...providers.texts];
  if (all.length === 0) tools.awaited.delete(apex);
  const more = all.length > TEXTS_MAX ? ["and others"] : [];
  return { ...providers, texts: [...all.slice(0, TEXTS_MAX), ...more] };
}

/**
 * Lists the members and followers of the cluster that lack the key state, and updates
 * `awaited.names`.
 */
async function listServersBehind(tools: Tools, apex: string, state: KeyState, awaited: Awaited) {
  const { host, book, clock } = tools.shared;
  const { fleet, roster } = tools;
  if (fleet === null) return [];

  const change = { version: book.versionOf(apex), scopes: [keyScope(apex), OTHER_ZONES_SCOPE] };
  // Ask the cluster which servers do not serve this version of the zone's key row yet.
  const unserved = await host.transfer.store({ method: "served", change });

  // How long an absent server may still have valid signatures from before the step.
  const validitySecs = Math.max(state.staleUntil - state.since, state.schedule.validitySecs);
  const absent = classifyAbsentServers(roster, fleet, clock.nowSecs(), validitySecs);
  const reasons = new Map<string, string>();
  // Of the absent servers, the "excused" ones are not waited for, and the "awaited" ones are.
  for (const { name, reason, isAbsent } of unserved) {
    if (!isAbsent || !absent.excused.has(name)) reasons.set(name, reason);
  }
  for (const name of absent.awaited)
    reasons.set(name, `it cannot be reached; ${describeDismissal(name)}`);

  const present = listPresentServers(fleet);
  for (const { name, report } of present) {
    // A server that has just connected has not reported yet.
    if (report?.signing === undefined) reasons.set(name, "it does not report on signed zones");
  }

  // Among many followers some are always absent. One that had the step at an earlier check still
  // has it, so it is no holder. `awaited.names` lists the holders of that check. It is updated only
  // if each holder is a known server, and not just a name in `unserved`.
  const knownServers = new Set([...present.map(({ name }) => name), ...absent.awaited]);
  for (const name of absent.awaited) if (awaited.names?.has(name) === false) reasons.delete(name);
  if ([...reasons.keys()].every((name) => knownServers.has(name)))
    awaited.names = new Set(reasons.keys());

  return [...reasons].map(([name, reason]) => `${name}: ${reason}`).sort();
}

/**
 * Lists the secondaries that have not reached `serial`. One that does not answer is left out while
 * it is dismissed.
 */
async function listSecondariesBehind(tools: Tools, apex: string, state: KeyState, serial: number) {
  const now = tools.shared.clock.nowSecs();
  // Once the signatures from before the step have expired, no secondary is awaited.
  if (findPhaseRow(state) !== null && now > state.staleUntil) return [];

  const behind = await tools.secondaries.behind(apex, serial);
  const expiry = `until its signatures expire at ${dateText(state.staleUntil)}`;
  return behind
    .flatMap(({ name, isPresent }) => {
      if (isPresent) return `${name}: the secondary has another serial, and is awaited ${expiry}`;
      const entry = tools.roster.get(name);
      if (entry?.isDismissed && now < (entry.absentSince ?? 0) + DISMISSED_SECS) return [];
      return `${name}: the secondary does not answer, and is awaited ${expiry}; ${describeDismissal(name)}`;
    })
    .sort();
}

async function listProvidersBehind(tools: Tools, apex: string, state: KeyState): Promise<Holders> {
  const ours = listKeysForProviders(state);
  const answers =
    ours.length === 0 ? [] : [...(await tools.parents.askProviders(apex, state.policy))];
  const texts = answers.flatMap(([name, answer]) => {
    if (typeof answer === "string") return `${name}: ${answer}`;
    const missing = ours.find(({ dnskey }) => answer.keys.every((key) => key.dnskey !== dnskey));
    return missing ? `${name}: the provider has to publish the DNSKEY of key ${missing.tag}` : [];
  });

  const ttls = answers.map(([, answer]) => (typeof answer === "string" ? 0 : answer.ttlSecs));
  return { texts, providerTtl: Math.max(0, ...ttls) };
}
