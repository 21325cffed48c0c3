// SPDX-License-Identifier: Apache-2.0
/**
 * Raises the serial of an unsigned zone when its transfers change although no record was edited
 * (transfer-digests.ts), so that secondaries fetch it again. For a signed zone the signer raises the
 * serial (src/serving/sign/windows.ts).
 *
 * The serial is raised in the store, so it is the same on all servers. A row beside it has the digest
 * that belongs to this serial, so no change is missed across a restart or a change of the leader. A
 * zone without a row has the digest with which this server first saw it.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import { getCluster } from "../../cluster/access.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import type { Aliases } from "../../reconciler/jobs/aliases.ts";
import type { Host, OtherRows } from "../../reconciler/service-host/service.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Put, Transaction } from "../../state/store/transaction.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { apexOf, findZoneByApex } from "../../steering/resource/changes.ts";
import { generatesZonemd, isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { isFlattened } from "../../steering/rules/flatten.ts";
import { listOrders, NO_ORDERS } from "../../steering/rules/orders.ts";
import { createDigester, type Digester, EMPTY_DIGEST } from "./transfer-digests.ts";

const SCOPE = "alias-serials";
/** The most serials being raised at once. */
const RUNNING_MAX = 64;
/** The most first digests in one transaction. */
const FIRST_ROWS_MAX = 1000;
/** The pause between two walks over the zones, and before a failed change is repeated. Milliseconds. */
const WALK_MS = 1000;
/** The longest wait for a server that lacks the revision in force. Milliseconds. */
const BEHIND_MS_MAX = 60_000;

export class Serials {
  readonly #host: Host;
  readonly #aliases: Aliases;
  readonly #isWriter: () => boolean;
  readonly #digester: Digester;
  readonly #filterGenerated = createFilter(
    apexOf,
    (zone: Zone) => isFlattened(zone) || generatesZonemd(zone),
  );
  /** By apex: the digest that counts without a row. It has every zone that may need a row. */
  readonly #firstDigests = new Map<string, string>();
  /** By apex: the digests that the rows are known to have. */
  readonly #storedDigests = new Map<string, string>();
  #orders = NO_ORDERS;
  #configuredState: DesiredState | null = null;
  /** The configuration of the last walk. A drain in it changes transfers without a publication. */
  #walkedState: DesiredState | null = null;
  /** The number of publications at the last walk; −1 forces another walk. */
  #walkedPublication = -1;
  #walkAt = 0;
  #behindSince: number | null = null;
  /** Walks run one after the other. */
  #walking: Promise<unknown> | null = null;

  /** `isWriter` returns whether this server raises the serials by itself. */
  constructor(host: Host, aliases: Aliases, isWriter: () => boolean) {
    this.#host = host;
    this.#aliases = aliases;
    this.#isWriter = isWriter;
    this.#digester = createDigester(aliases);
  }

  tick(): void {
    const { loop, now } = this.#host;
    if (this.#aliases.zones.size + this.#listGenerated().size > 0) this.#followOrders();
    if (this.#firstDigests.size + this.#aliases.zones.size === 0) return;
    if (!this.#isWriter()) {
      this.#walkedPublication = -1;
      this.#storedDigests.clear();
      return;
    }

    const { publications } = loop.last;
    const { desired } = servingConfiguration(loop.core);
    const isUnchanged = this.#walkedPublication === publications && this.#walkedState === desired;
    const isDue = loop.core.hasStarted && !isUnchanged && now() >= this.#walkAt;
    if (!isDue || this.#walking !== null) return;

    [this.#walkedPublication, this.#walkedState] = [publications, desired];
    this.#walkAt = now() + WALK_MS;
    void this.#inTurn(async () => {
      const apexes = new Set([...this.#firstDigests.keys(), ...this.#aliases.zones.keys()]);
      const outdated = [...this.#listOutdated(apexes).keys()];
      if (outdated.length === 0) return;
      const isDone = (await this.#awaitOtherServers()) && (await this.#store(outdated)).size === 0;
      if (!isDone) this.#walkedPublication = -1;
    }).catch(() => (this.#walkedPublication = -1));
  }

  /**
   * Raises the serials at once, after a change that all servers serve. Returns why one could not be
   * raised yet, by apex.
   */
  async raise(apexes: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const failures = await this.#inTurn(() => this.#store(apexes));

    // A signed zone has no row, but the serial of its source counts each change by API too.
    const { core, signing } = this.#host.loop;
    for (const apex of apexes) {
      const isSigned = Boolean(signing.factsOf(apex)?.windows.length);
      if (!isSigned || !isTransferred(core.zones.get(apex)?.zone)) continue;
      const failure = await this.#commitRaise(apex, {});
      if (failure !== "") failures.set(apex, failure);
    }
    return failures;
  }

  /** Any server may write a digest. An outdated one here would hide a change that returns to it. */
  onStore(changes: StoreChanges): void {
    if (changes === null) this.#storedDigests.clear();
    for (const { scope, key, value } of changes ?? []) {
      if (scope !== SCOPE) continue;
      if (value === null) this.#storedDigests.delete(key);
      else this.#storedDigests.set(key, new TextDecoder().decode(value));
    }
  }

  /** Returns the write that deletes the digest of a zone, for the transaction that deletes the zone. */
  rowsOfDeletion(apex: string): OtherRows {
    const hasRow = this.#readDigest(apex) !== null;
    return { reads: [], writes: hasRow ? [putDigest(apex, EMPTY_DIGEST)] : [] };
  }

  /** Updates the first digests. */
  configured(desired: DesiredState): void {
    const { store } = this.#host;
    const [before, first] = [this.#configuredState, this.#firstDigests];
    this.#configuredState = desired;

    // A zone may have lost its steering while the server was stopped.
    const readsRows = before === null && store.head().version > 0 && store.trouble() === "";
    const rows = readsRows ? store.reader.list(SCOPE, "") : [];
    const generated = this.#listGenerated();
    for (const apex of [...first.keys(), ...rows.map(({ key }) => key)]) {
      if (!isTransferred(findZoneByApex(desired, apex))) first.delete(apex);
      else if (!generated.has(apex)) first.set(apex, EMPTY_DIGEST);
    }
    for (const apex of this.#storedDigests.keys())
      if (!findZoneByApex(desired, apex)) this.#storedDigests.delete(apex);

    const added = [...generated.values()].filter(
      (zone) => isTransferred(zone) && !first.has(zone.apex),
    );
    for (const [apex, digest] of this.#digester(desired, this.#orders, added)) {
      const wasPlain = before !== null && isTransferred(findZoneByApex(before, apex));
      first.set(apex, wasPlain ? EMPTY_DIGEST : (digest ?? EMPTY_DIGEST));
    }
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#walking]).then(work);
    const walking = Promise.allSettled([result]).then(() => {
      if (this.#walking === walking) this.#walking = null;
    });
    this.#walking = walking;
    return result;
  }

  /** The zones whose transfers have flattened names or a generated ZONEMD, by apex. */
  #listGenerated(): ReadonlyMap<string, Zone> {
    return this.#filterGenerated(this.#configuredState?.zones ?? []);
  }

  /** Follows the drains and other forced states that take endpoints out of transfers. */
  #followOrders(): void {
    const { loop, transfer, now } = this.#host;
    const next = listOrders(loop.core.desired.pops, loop.followedStates());
    const isSame = next === this.#orders || sameValue([...next], [...this.#orders]);
    // Equal orders are taken too, because the caches of transfers compare the objects.
    this.#orders = next;
    if (isSame) return;

    transfer.configured();
    const apexes = new Set([...this.#aliases.zones.keys(), ...this.#listGenerated().keys()]);
    loop.signing.changed([...apexes].filter((apex) => loop.signing.factsOf(apex)));
    // The other servers get this time to follow, so that none sends the old records with the new serial.
    [this.#walkedPublication, this.#walkAt] = [-1, now() + WALK_MS];
  }

  /** Returns the present digests of those zones whose row is not known to have it. */
  #listOutdated(apexes: Iterable<string>): Map<string, string> {
    const { core, signing } = this.#host.loop;
    const { desired } = servingConfiguration(core);
    const zones = [...apexes].flatMap((apex) => {
      const [record, zone] = [core.zones.get(apex), findZoneByApex(desired, apex)];
      return record?.inForce && isTransferred(zone) ? zone : [];
    });

    const outdated = new Map<string, string>();
    for (const [apex, digest] of this.#digester(desired, this.#orders, zones)) {
      if (digest === null || digest === this.#storedDigests.get(apex)) continue;
      // The publication of a waiting version causes another walk.
      if (core.zones.get(apex)!.waiting !== null) continue;
      if (!signing.factsOf(apex)?.windows.length) outdated.set(apex, digest);
    }
    return outdated;
  }

  /**
   * Returns whether the other servers have the steering of this one. A secondary that got their old
   * records with the new serial would keep them.
   */
  async #awaitOtherServers(): Promise<boolean> {
    const { configuration, services, store, now } = this.#host;
    const { revision } = configuration.state.loaded;
    if (revision === undefined) return true;

    const reply = await getCluster(services).ask({ kind: "fleet" });
    if (reply.kind !== "answer") return false;
    const { members, subscribers = [] } = reply.value as ClusterDocument;
    const isBehind = [...members.filter(({ role }) => role !== "unreachable"), ...subscribers].some(
      (server) => server.revision < revision && !server.refused,
    );
    this.#behindSince = isBehind ? (this.#behindSince ?? now()) : null;
    if (this.#behindSince !== null && now() - this.#behindSince < BEHIND_MS_MAX) return false;

    const { version } = store.head();
    if (version > 0) await store.commit(() => ({ repeats: { version, scopes: [STEERING_SCOPE] } }));
    return true;
  }

  /** Stores the outdated digests of these zones. Returns the reasons of failures, by apex. */
  async #store(apexes: readonly string[]): Promise<Map<string, string>> {
    const failures = new Map<string, string>();
    const note = ([apex, digest]: Entry, failure: string): void => {
      if (failure === "") this.#storedDigests.set(apex, digest);
      else failures.set(apex, failure);
    };

    const outdated = [...this.#listOutdated(apexes)];
    const isFirst = ([apex, digest]: Entry): boolean =>
      digest !== EMPTY_DIGEST &&
      digest === this.#firstDigests.get(apex) &&
      this.#readDigest(apex) === null;
    const { first = [], changed = [] } = Object.groupBy(outdated, (entry) =>
      isFirst(entry) ? "first" : "changed",
    );

    while (first.length > 0) {
      const entries = first.splice(0, FIRST_ROWS_MAX);
      const failure = await this.#storeFirst(entries);
      for (const entry of entries) note(entry, failure);
    }
    while (changed.length > 0) {
      const raise = async (entry: Entry) => note(entry, await this.#raiseSerial(entry));
      await Promise.all(changed.splice(0, RUNNING_MAX).map(raise));
    }
    return failures;
  }

  /** Stores digests that belong to the present serials. Returns why that failed, or "". */
  async #storeFirst(entries: readonly Entry[]): Promise<string> {
    const result = await this.#host.store.commit(() => {
      const hasRow = entries.some(([apex]) => this.#readDigest(apex) !== null);
      if (hasRow) return { declined: null };
      return { transaction: { reads: [], writes: entries.map((entry) => putDigest(...entry)) } };
    });
    if (result.kind === "done") return "";
    return result.kind === "unavailable" ? result.reason : "another server was first";
  }

  /** Stores a digest, and raises the serial in the same transaction. Returns why that failed, or "". */
  async #raiseSerial([apex, digest]: Entry): Promise<string> {
    const base = this.#host.store.reader.head().version;
    const stored = this.#readDigest(apex) ?? this.#firstDigests.get(apex) ?? EMPTY_DIGEST;
    if (stored === digest) return "";

    const also = { base, reads: [{ scope: SCOPE, key: apex }], writes: [putDigest(apex, digest)] };
    const failure = await this.#commitRaise(apex, { also });
    // Another server may have stored the same.
    return this.#readDigest(apex) === digest ? "" : failure;
  }

  async #commitRaise(apex: string, rows: { readonly also?: Transaction }): Promise<string> {
    const { loop, transfer } = this.#host;
    const serialAbove = loop.signing.sourceSerial(apex);
    if (serialAbove === null) return "";

    const change = { serial: null, sets: [], records: [], by: "steering", serialAbove, ...rows };
    // `isSaved` means stored, but not served yet.
    const { outcome, isSaved, reason } = await transfer.change(apex, change);
    return outcome === "done" || isSaved ? "" : reason;
  }

  #readDigest(apex: string): string | null {
    const value = this.#host.store.reader.get({ scope: SCOPE, key: apex })?.value;
    return value ? new TextDecoder().decode(value) : null;
  }
}

type Entry = readonly [apex: string, digest: string];

function putDigest(apex: string, digest: string): Put {
  const value = digest === EMPTY_DIGEST ? null : new TextEncoder().encode(digest);
  return { kind: "put", scope: SCOPE, key: apex, value };
}

function isTransferred(zone: Zone | undefined): zone is Zone {
  return zone !== undefined && isPrimary(zone) && zone.transfer.allowTransfer.length > 0;
}
