// SPDX-License-Identifier: Apache-2.0
/**
 * Makes DNSSEC keys, the first ones of a zone and those of a rollover, and the key states that name
 * them. It also recovers a key state from key files if the store has none. A key state is one row
 * of the store, and its `step` counts the changes of what is served. The keyring has the private
 * keys. Many results here are either a value or a `Fault`; `"place" in result` tests for the fault.
 * A "foreign" DS is one that matches no key of the zone.
 *
 * Invariants
 *   N1  No key is made while the parent is seen to have DS records that match no key of the zone.
 *       The first keys also wait until it has answered.
 *   N2  No key is made to replace one that exists, or that cannot be read.
 *   N3  A key is saved before a row names it, and has a tag that no other key of the zone has.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText } from "../../../dns/protocol/names.ts";
import { KeyError } from "../../../runtime/keys/key-folder.ts";
import { generateKeyAsync, type KeyPair } from "../../../runtime/keys/key-pair.ts";
import { withParent } from "../../../serving/sign/key-parent.ts";
import {
  dnskeyOf,
  FLAGS_KSK,
  FLAGS_ZSK,
  flagsOf,
  keyTag,
} from "../../../serving/sign/key-records.ts";
import {
  type KeyNeed,
  listFirstKeyNeeds,
  listRolloverKeyNeeds,
  listTakenKeyTags,
  type Rollover,
} from "../../../serving/sign/key-rollovers.ts";
import {
  createFirstKeyState,
  isKeyState,
  type KeyState,
  signingKeyIds,
} from "../../../serving/sign/key-state.ts";
import {
  beginKeyRollover,
  clearKeyObservations,
  type Moment,
  raiseStepAbove,
  replaceKeyState,
} from "../../../serving/sign/key-steps.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import { decodeKeyState, unreadableKeyState } from "../../../state/store/key-rows.ts";
import { DEFAULT_SIGNING } from "../../../steering/resource/signing.ts";
import type { SigningPolicy } from "../../../steering/resource/types.ts";
import { createNotImportedFault } from "../key-book.ts";
import { checkEarlierKeys } from "./earlier-keys.ts";
import { describeForeignDs, matchDsToKeys, type ParentAnswers } from "./parent.ts";
import type { Tools } from "./tools.ts";

/** This many of the parent's servers are enough to find a DS that is in use. */
const SERVERS_MAX = 3;
/** After a key could not be saved, other signers are preferred for this long. Milliseconds. */
const UNABLE_MS = 300_000;

export const getZoneMoment = ({ shared }: Tools, apex: string): Moment => ({
  apex,
  now: shared.clock.nowSecs(),
});

/**
 * Returns a fault if the parent's DS records match neither `keys` nor the keys of the zone's other
 * providers (N1), the services that sign it too (RFC 8901).
 */
export async function findForeignDsFault(
  tools: Tools,
  apex: string,
  { policy, keys }: { readonly policy: SigningPolicy; readonly keys: readonly PublicKey[] },
  answers: ParentAnswers,
): Promise<Fault | null> {
  if (describeForeignDs(answers, apex, keys) === "") return null;

  const providers = [...(await tools.parents.askProviders(apex, policy)).values()];
  const providerKeys = providers.flatMap((provider) =>
    typeof provider === "string" ? [] : provider.keys,
  );
  const text = describeForeignDs(answers, apex, [...keys, ...providerKeys]);

  const place = { file: tools.shared.host.data.configFile, line: 0, column: 0 };
  // The DS may belong to a provider that did not answer, so the mismatch is not certain.
  const isUnsure = providers.some((provider) => typeof provider === "string");
  const detail = isUnsure ? `a provider does not answer, and ${text}` : text;
  return text === "" ? null : fault("DNSSEC_FOREIGN_DS", place, detail);
}

/**
 * Describes a DS that validators cannot use, because it matches no key that signs the DNSKEY set;
 * "" or undefined if there is none. Normally the DS of another provider's key is accepted too. It
 * is not with `replacesSignatures`, where this server is a secondary that signs the zone anew:
 * validators already query it, and need a DS of its own key.
 */
export async function describeUnusableDs(
  tools: Tools,
  apex: string,
  state: KeyState,
  answers: ParentAnswers,
) {
  const keys = state.keys.filter(({ signsKeys }) => signsKeys);
  const dnssec = tools.shared.zoneOf(apex)?.dnssec;
  if (typeof dnssec === "object" && dnssec.replacesSignatures)
    return describeForeignDs(answers, apex, keys, "the DS of `azimuth dnssec ds` added");
  return (await findForeignDsFault(tools, apex, { policy: state.policy, keys }, answers))?.detail;
}

export async function saveNewKeys(tools: Tools, apex: string, pairs: readonly KeyPair[]) {
  try {
    await tools.shared.keyring.add(apex, pairs);
    return null;
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    tools.shared.cannotAddUntil = tools.shared.host.now() + UNABLE_MS;
    return error.fault;
  }
}

/**
 * Generates and saves keys with unique tags (N3), and returns their public parts or a fault. It
 * reuses the spare keys, those of a failed attempt. `taken`: tags to avoid, besides those in the
 * served DNSKEY set, which includes other providers.
 */
async function makeKeys(tools: Tools, apex: string, needs: readonly KeyNeed[], taken: number[]) {
  // `secondaries.rrset` reads the zone as this server itself serves it.
  const served = tools.secondaries.rrset(apex, nameFromText(apex)!, Type.DNSKEY)?.rdatas ?? [];
  const tags = new Set([...taken, ...served.map(keyTag)]);
  const spare = tools.spare.get(apex) ?? [];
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

  // The keys count as spare until a row names them.
  tools.spare.set(apex, [...new Set([...pairs, ...spare])]);
  return (await saveNewKeys(tools, apex, pairs)) ?? pairs.map(({ key }) => key);
}

/**
 * Retires the spare keys that `state` does not name. They are left from an attempt that lost
 * against another change.
 */
export function retireSpareKeys(tools: Tools, apex: string, state: KeyState): void {
  const spare = tools.spare.get(apex) ?? [];
  tools.spare.delete(apex);
  const unused = spare.filter(({ key }) => state.keys.every(({ id }) => id !== key.id));
  if (unused.length === 0) return;
  void tools.shared.keyring.retire(
    apex,
    unused.map(({ key }) => key.id),
  );
}

/**
 * Makes the new keys of a rollover, and returns the state that begins it. It fails if the present
 * keys cannot be read (N2), or if the DS is foreign (N1).
 */
export async function beginRollover(
  tools: Tools,
  apex: string,
  state: KeyState,
  kind: Rollover,
): Promise<KeyState | Fault> {
  const keys = tools.shared.keyring.privateKeysOf(apex, signingKeyIds(state));
  if ("place" in keys) return keys;

  const answers = await tools.parents.ask(apex, state.policy, SERVERS_MAX);
  const made =
    (await findForeignDsFault(tools, apex, state, answers)) ??
    (await makeKeys(tools, apex, listRolloverKeyNeeds(state, kind), listTakenKeyTags(state)));
  if ("place" in made) return made;

  const moment = getZoneMoment(tools, apex);
  // This may be the last chance to see the TTL of the old DS. The view is marked as incomplete, so
  // that it cannot end a wait.
  const view = { ...matchDsToKeys(answers, apex, state.keys), isComplete: false };
  return beginKeyRollover(withParent(state, view, moment.now), kind, made, moment);
}

/** Gives the state a step and a serial above those of the served version. */
export function raiseAboveServed(tools: Tools, apex: string, state: KeyState): KeyState {
  const facts = tools.shared.host.loop.signing.factsOf(apex);
  return facts === null ? state : raiseStepAbove(facts, state, getZoneMoment(tools, apex));
}

/**
 * Rebuilds the key state of a zone that has key files but no row, so that its keys are not replaced
 * (N2). It uses the saved copy of the state if there is one. Null if there are no files.
 */
export async function recoverKeyState(
  tools: Tools,
  apex: string,
): Promise<KeyState | Fault | null> {
  const { keyring, zoneOf } = tools.shared;
  const { keys, faults, state: copy } = keyring.find(apex);
  if (faults[0] !== undefined) return faults[0];
  if (keys.length === 0 && copy === null) return null;

  const savedState = copy && decodeKeyState(apex, copy);
  if (savedState !== null && !isKeyState(savedState)) {
    return {
      ...savedState,
      detail: `${savedState.detail}, or remove state.json beside its key files`,
    };
  }

  // Saving the found keys again also shares them with the cluster.
  const saveFault = await saveNewKeys(tools, apex, keys);
  if (saveFault !== null) return saveFault;
  if (savedState !== null) return raiseAboveServed(tools, apex, clearKeyObservations(savedState));

  const setting = zoneOf(apex)?.dnssec;
  const policy = typeof setting === "object" ? setting : DEFAULT_SIGNING;
  const publicKeys = keys.map(({ key }) => key);
  return raiseAboveServed(
    tools,
    apex,
    createFirstKeyState(policy, publicKeys, getZoneMoment(tools, apex).now),
  );
}

/**
 * Makes the first keys of a zone, and returns their state. `before` is the zone's state after
 * `dnssec: off`, if it has one. `isDsGone`: the operator has confirmed that no DS needs earlier
 * keys.
 */
export async function createFirstKeys(
  tools: Tools,
  apex: string,
  policy: SigningPolicy,
  before: KeyState | null,
  isDsGone = false,
): Promise<KeyState | Fault> {
  // The served zone has our signatures (`windows`), but no state. New keys would not match its DS
  // (N2).
  if (
    !isDsGone &&
    before === null &&
    tools.shared.host.loop.signing.factsOf(apex)?.windows.length
  ) {
    return unreadableKeyState(
      `${apex} is signed, but its keys and their state are gone. Restore them from a backup, or have the DS removed and run \`azimuth dnssec confirm no-ds ${apex}\``,
    );
  }
  if (policy.awaitsImport && !isDsGone) return createNotImportedFault(apex);
  // A follower may still serve zones that were signed with keys which this cluster lacks. Those
  // must not be replaced either (N2).
  const earlierKeysFault = isDsGone ? null : checkEarlierKeys(tools, apex);
  if (earlierKeysFault !== null) return earlierKeysFault;

  const answers = await tools.parents.ask(apex, policy, SERVERS_MAX);
  const foreign = await findForeignDsFault(tools, apex, { policy, keys: [] }, answers);
  if (foreign !== null) return foreign;
  // After `dnssec: off` (`before`), the DS is known to be gone.
  const isSilent = answers.sets.length === 0 && !answers.lacksParent;
  if (isSilent && !isDsGone && before === null) return createSilentParentFault(apex, answers);

  const made = await makeKeys(
    tools,
    apex,
    listFirstKeyNeeds(policy),
    before ? listTakenKeyTags(before) : [],
  );
  if ("place" in made) return made;

  const moment = getZoneMoment(tools, apex);
  const first = createFirstKeyState(policy, made, moment.now);
  // This server replaces the provider's signatures, so the provider's DS matches nothing that is
  // served from now on. The time 0 makes a query to the parent due at once, so that this is
  // reported.
  if (policy.replacesSignatures) tools.askedAt.set(apex, 0);
  return before === null
    ? raiseAboveServed(tools, apex, first)
    : replaceKeyState(before, first, moment);
}

function createSilentParentFault(apex: string, { trouble }: ParentAnswers): Fault {
  const detail = `${apex} gets no keys until its parent shows that it has no DS (${trouble}). Set \`parents\`, or run \`azimuth dnssec confirm no-ds ${apex}\` if it has none`;
  return fault("DNSSEC_NO_KEYS", { file: "", line: 0, column: 0 }, detail);
}
