// SPDX-License-Identifier: Apache-2.0
/** Finds who holds up the wait of a zone: servers, followers, secondaries and other providers. */
import { phaseRow } from "../../../serving/sign/key-phases.ts";
import type { KeyState } from "../../../serving/sign/key-state.ts";
import { dateText } from "../../../serving/sign/key-status.ts";
import { keysForProviders } from "../../../serving/sign/key-steps.ts";
import { keyScope } from "../../../state/store/key-rows.ts";
import { OTHER_ZONES_SCOPE } from "../key-book.ts";
import { absentIn, presentIn } from "./roster.ts";
import type { Awaited, Tools } from "./tools.ts";

export interface Holders {
  /** One line for each; none if all serve the step. */
  readonly texts: readonly string[];
  /** The largest TTL of the other providers' DNSKEY records. */
  readonly providerTtl: number;
}

const TEXTS_MAX = 5;
/** A secondary may be back for some zones only, so its dismissal ends by time. */
const DISMISSED_SECS = 30 * 86_400;
const dismissal = (name: string): string =>
  `if it serves nothing any more, run \`azimuth dnssec confirm absent ${name}\``;

/** `state` must be the one in the store. */
export async function findHolders(t: Tools, apex: string, state: KeyState): Promise<Holders> {
  const { loop, data } = t.s.host;
  const serial = t.secondaries.serialOf(apex);
  if (serial === null || (loop.signing.factsOf(apex)?.step ?? 0) < state.step) {
    const reason =
      loop.signing.faultOf(apex)?.detail ?? "it does not serve the zone with the latest keys yet";
    return { texts: [`${data.node.name}: ${reason}`], providerTtl: 0 };
  }
  const phase = `${state.since} ${state.phase} ${state.isLeaving}`;
  const known = t.awaited.get(apex);
  // Without a wait it is about a lowered TTL, which only the present version is sure to have.
  const isKnown = known?.phase === phase && phaseRow(state) !== null;
  const awaited = isKnown ? known : { phase, serial, names: null };
  t.awaited.set(apex, awaited);
  const [servers, secondaries, providers] = await Promise.all([
    serversBehind(t, apex, state, awaited),
    secondariesBehind(t, apex, state, awaited.serial),
    providersBehind(t, apex, state),
  ]);
  const all = [...servers, ...secondaries, ...providers.texts];
  if (all.length === 0) t.awaited.delete(apex);
  const more = all.length > TEXTS_MAX ? ["and others"] : [];
  return { ...providers, texts: [...all.slice(0, TEXTS_MAX), ...more] };
}

async function serversBehind(t: Tools, apex: string, state: KeyState, awaited: Awaited) {
  const { host, book, clock } = t.s;
  const { fleet, roster } = t;
  if (fleet === null) return [];
  const change = { version: book.versionOf(apex), scopes: [keyScope(apex), OTHER_ZONES_SCOPE] };
  const unserved = await host.transfer.store({ method: "served", change });
  const validitySecs = Math.max(state.staleUntil - state.since, state.schedule.validitySecs);
  const absent = absentIn(roster, fleet, clock.nowSecs(), validitySecs);
  const reasons = new Map<string, string>();
  for (const { name, reason, isAbsent } of unserved) {
    if (!isAbsent || !absent.excused.has(name)) reasons.set(name, reason);
  }
  for (const name of absent.awaited) reasons.set(name, `it cannot be reached; ${dismissal(name)}`);
  const present = presentIn(fleet);
  for (const { name, report } of present) {
    // An earlier version takes the row, and reports it as served.
    if (report?.signing === undefined) reasons.set(name, "it does not report on signed zones");
  }
  // Among many followers one is always away. Those that had the step at an earlier look still have it.
  const named = new Set([...present.map(({ name }) => name), ...absent.awaited]);
  for (const name of absent.awaited) if (awaited.names?.has(name) === false) reasons.delete(name);
  if ([...reasons.keys()].every((name) => named.has(name))) awaited.names = new Set(reasons.keys());
  return [...reasons].map(([name, reason]) => `${name}: ${reason}`).sort();
}

async function secondariesBehind(t: Tools, apex: string, state: KeyState, serial: number) {
  const now = t.s.clock.nowSecs();
  if (phaseRow(state) !== null && now > state.staleUntil) return [];
  const behind = await t.secondaries.behind(apex, serial);
  const expiry = `until its signatures expire at ${dateText(state.staleUntil)}`;
  return behind
    .flatMap(({ name, isPresent }) => {
      if (isPresent) return `${name}: the secondary has another serial, and is awaited ${expiry}`;
      const entry = t.roster.get(name);
      if (entry?.isDismissed && now < (entry.absentSince ?? 0) + DISMISSED_SECS) return [];
      return `${name}: the secondary does not answer, and is awaited ${expiry}; ${dismissal(name)}`;
    })
    .sort();
}

async function providersBehind(t: Tools, apex: string, state: KeyState): Promise<Holders> {
  const ours = keysForProviders(state);
  const answers = ours.length === 0 ? [] : [...(await t.parents.askProviders(apex, state.policy))];
  const texts = answers.flatMap(([name, found]) => {
    if (typeof found === "string") return `${name}: ${found}`;
    const missing = ours.find(({ dnskey }) => found.keys.every((one) => one.dnskey !== dnskey));
    return missing ? `${name}: the provider has to publish the DNSKEY of key ${missing.tag}` : [];
  });
  const ttls = answers.map(([, found]) => (typeof found === "string" ? 0 : found.ttlSecs));
  return { texts, providerTtl: Math.max(0, ...ttls) };
}
