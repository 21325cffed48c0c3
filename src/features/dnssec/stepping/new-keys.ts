// SPDX-License-Identifier: Apache-2.0
/**
 * Makes keys: the first ones of a zone, and those of a rollover.
 *
 * Invariants
 *   N1  No key is made while the parent is seen to have DS records that match no key of the zone.
 *   N2  No key is made in the place of one that is there, or that cannot be read.
 *   N3  A key is saved before a row names it, and has a tag that no other key of the zone has.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { KeyError } from "../../../runtime/keys/key-folder.ts";
import { generateKeyAsync, type KeyPair } from "../../../runtime/keys/key-pair.ts";
import {
  dnskeyOf,
  FLAGS_KSK,
  FLAGS_ZSK,
  flagsOf,
  keyTag,
} from "../../../serving/sign/key-records.ts";
import {
  firstNeeds,
  type KeyNeed,
  type Rollover,
  rolloverNeeds,
  takenTags,
} from "../../../serving/sign/key-rollovers.ts";
import {
  firstState,
  isKeyState,
  type KeyState,
  signingKeyIds,
} from "../../../serving/sign/key-state.ts";
import {
  beyond,
  type Moment,
  succeeding,
  unobserved,
  withParent,
  withRollover,
} from "../../../serving/sign/key-steps.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import { decodeKeyState, unreadableKeyState } from "../../../state/store/key-rows.ts";
import { DEFAULT_SIGNING } from "../../../steering/resource/signing.ts";
import type { SigningPolicy } from "../../../steering/resource/types.ts";
import { notImported } from "../key-book.ts";
import { checkEarlierKeys } from "./earlier-keys.ts";
import { foreignDsText, type ParentAnswers, viewOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

/** So many of the parent's servers are enough to find a DS that is in use. */
const SERVERS_MAX = 3;
/** After a key could not be saved, other signers are preferred for so long. Milliseconds. */
const UNABLE_MS = 300_000;

export const momentOf = ({ s }: Tools, apex: string): Moment => ({ apex, now: s.clock.nowSecs() });

/** N1 */
export async function foreignDs(
  t: Tools,
  apex: string,
  { policy, keys }: { readonly policy: SigningPolicy; readonly keys: readonly PublicKey[] },
  answers: ParentAnswers,
): Promise<Fault | null> {
  if (foreignDsText(answers, apex, keys) === "") return null;
  const providers = [...(await t.parents.askProviders(apex, policy)).values()];
  const theirs = providers.flatMap((one) => (typeof one === "string" ? [] : one.keys));
  const text = foreignDsText(answers, apex, [...keys, ...theirs]);
  const place = { file: t.s.host.data.configFile, line: 0, column: 0 };
  // The DS may be theirs, so this is no certain mismatch.
  const isUnsure = providers.some((one) => typeof one === "string");
  const detail = isUnsure ? `a provider does not answer, and ${text}` : text;
  return text === "" ? null : fault("DNSSEC_FOREIGN_DS", place, detail);
}

/**
 * The same for validators, which accept only the DS of a key that signs the DNSKEY set. A secondary that replaces
 * signatures is mostly in the delegation already, and there a DS of its provider's key is of no use.
 */
export async function unusableDs(t: Tools, apex: string, state: KeyState, answers: ParentAnswers) {
  const keys = state.keys.filter(({ signsKeys }) => signsKeys);
  const dnssec = t.s.zoneOf(apex)?.dnssec;
  if (typeof dnssec === "object" && dnssec.replacesSignatures)
    return foreignDsText(answers, apex, keys, "the DS of `azimuth dnssec ds` added");
  return (await foreignDs(t, apex, { policy: state.policy, keys }, answers))?.detail;
}

export async function addKeys(t: Tools, apex: string, pairs: readonly KeyPair[]) {
  try {
    await t.s.keyring.add(apex, pairs);
    return null;
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    t.s.cannotAddUntil = t.s.host.now() + UNABLE_MS;
    return error.fault;
  }
}

/** N3. `taken`: tags beside those of the DNSKEY set in force, which has those of other providers. */
async function makeKeys(t: Tools, apex: string, needs: readonly KeyNeed[], taken: number[]) {
  const served = t.secondaries.rrset(apex, nameFromText(apex)!, Type.DNSKEY)?.rdatas ?? [];
  const tags = new Set([...taken, ...served.map(keyTag)]);
  const spare = t.spare.get(apex) ?? [];
  const pairs: KeyPair[] = [];
  for (const { algorithm, role } of needs) {
    const flags = role === "zsk" ? FLAGS_ZSK : FLAGS_KSK;
    let pair = spare.find(
      ({ key }) => key.algorithm === algorithm && flagsOf(dnskeyOf(key)) === flags,
    );
    while (pair === undefined || tags.has(pair.key.tag)) {
      pair = await generateKeyAsync(algorithm, flags);
    }
    tags.add(pair.key.tag);
    pairs.push(pair);
  }
  t.spare.set(apex, [...new Set([...pairs, ...spare])]);
  return (await addKeys(t, apex, pairs)) ?? pairs.map(({ key }) => key);
}

/** Once the row has moved on, keys that it does not name are of an attempt that has lost. */
export function dropSpare(t: Tools, apex: string, state: KeyState): void {
  const spare = t.spare.get(apex) ?? [];
  t.spare.delete(apex);
  const lost = spare.filter(({ key }) => state.keys.every(({ id }) => id !== key.id));
  if (lost.length === 0) return;
  void t.s.keyring.retire(
    apex,
    lost.map(({ key }) => key.id),
  );
}

export async function beginRollover(
  t: Tools,
  apex: string,
  state: KeyState,
  kind: Rollover,
): Promise<KeyState | Fault> {
  const keys = t.s.keyring.privateKeysOf(apex, signingKeyIds(state));
  if ("place" in keys) return keys;
  const answers = await t.parents.ask(apex, state.policy, SERVERS_MAX);
  const made =
    (await foreignDs(t, apex, state, answers)) ??
    (await makeKeys(t, apex, rolloverNeeds(state, kind), takenTags(state)));
  if ("place" in made) return made;
  const at = momentOf(t, apex);
  // This may be the last chance to see the TTL of the old DS.
  const view = { ...viewOf(answers, apex, state.keys), isComplete: false };
  return withRollover(withParent(state, view, at.now), kind, made, at);
}

/** With a step and a serial above those of the version in force. */
export function beyondServed(t: Tools, apex: string, state: KeyState): KeyState {
  const facts = t.s.host.loop.signing.factsOf(apex);
  return facts === null ? state : beyond(facts, state, momentOf(t, apex));
}

/** N2: the state that the files of a zone without a row stand for; null if there are none. */
export async function recoveredState(t: Tools, apex: string): Promise<KeyState | Fault | null> {
  const { keyring, zoneOf } = t.s;
  const { keys, faults, state: copy } = keyring.find(apex);
  if (faults[0] !== undefined) return faults[0];
  if (keys.length === 0 && copy === null) return null;
  const kept = copy && decodeKeyState(apex, copy);
  if (kept !== null && !isKeyState(kept)) {
    return { ...kept, detail: `${kept.detail}, or remove state.json beside its key files` };
  }
  const unsaved = await addKeys(t, apex, keys);
  if (unsaved !== null) return unsaved;
  if (kept !== null) return beyondServed(t, apex, unobserved(kept));
  const setting = zoneOf(apex)?.dnssec;
  const policy = typeof setting === "object" ? setting : DEFAULT_SIGNING;
  const all = keys.map(({ key }) => key);
  return beyondServed(t, apex, firstState(policy, all, momentOf(t, apex).now));
}

/**
 * Of a zone without keys. `before`: its state after `dnssec: off`. `isDsGone`: the operator has confirmed that
 * no DS needs earlier keys.
 */
export async function startingState(
  t: Tools,
  apex: string,
  policy: SigningPolicy,
  before: KeyState | null,
  isDsGone = false,
): Promise<KeyState | Fault> {
  if (!isDsGone && before === null && t.s.host.loop.signing.factsOf(apex)?.windows.length) {
    return unreadableKeyState(
      `${apex} is signed, but its keys and their state are gone. Restore them from a backup, or have the DS removed and run \`azimuth dnssec confirm no-ds ${apex}\``,
    );
  }
  if (policy.awaitsImport && !isDsGone) return notImported(apex);
  const earlier = isDsGone ? null : checkEarlierKeys(t, apex);
  if (earlier !== null) return earlier;

  const answers = await t.parents.ask(apex, policy, SERVERS_MAX);
  const foreign = await foreignDs(t, apex, { policy, keys: [] }, answers);
  if (foreign !== null) return foreign;
  const made = await makeKeys(t, apex, firstNeeds(policy), before ? takenTags(before) : []);
  if ("place" in made) return made;
  const at = momentOf(t, apex);
  const first = firstState(policy, made, at.now);
  // Its provider's DS fits nothing that is served from now on, which has to show at once.
  if (policy.replacesSignatures) t.askedAt.set(apex, 0);
  return before === null ? beyondServed(t, apex, first) : succeeding(before, first, at);
}
