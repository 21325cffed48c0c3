// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's service for DNSSEC. It is a thin shell around wiring.ts, so that a server
 * without signed zones never loads the code for signing. That code is loaded as soon as there is a
 * zone with `dnssec`, a key state, key files, or a zone with our signatures. While it loads, all
 * zones wait, because a zone that has keys might otherwise be served unsigned.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { createFilter } from "../../base/common/sorted-list.ts";
import type { SigningOrder } from "../../reconciler/core/next-signing.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { ControlCommand, LastGood } from "../../runtime/threads/messages.ts";
import { computeSignatureBudget, describeBudgetExcess } from "../../serving/sign/budget.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { isSigner } from "./signer-role.ts";
import type { Dnssec } from "./wiring.ts";

export interface DnssecService extends Service {
  /** Resolves to null while no zone needs signing. */
  ifUsed(): Promise<Dnssec | null>;
  /** Loads wiring.ts, even if no zone needs it yet. */
  open(): Promise<Dnssec>;
}

/** The name of the key folder, and the prefix of all scopes with keys. Importing these would load too much code. */
const NAME = "dnssec";

export const service = defineService("dnssec", (host): DnssecService => {
  const { signing } = host.loop;
  const selectSigned = createFilter<Zone>(apexOf, ({ dnssec }) => typeof dnssec === "object");

  /**
   * The zones that asked for an order (how they are to be signed) while wiring.ts was loading; null
   * at other times. They are decided again afterwards.
   */
  let deferred: Set<string> | null = null;
  let dnssec: Dnssec | null = null;
  let loading: Promise<Dnssec> | null = null;
  // The last configuration and clock message before wiring.ts is loaded. It gets them afterwards.
  let configured: readonly [LastGood, DesiredState] | null = null;
  let clusterClock: ControlCommand | null = null;

  const open = (): Promise<Dnssec> => {
    if (loading !== null) return loading;

    deferred = new Set();
    loading = import("./wiring.ts")
      .then(({ openDnssec }) => {
        dnssec = openDnssec(host, selectSigned);
        if (clusterClock !== null) dnssec.onCommand(clusterClock);
        if (configured !== null) dnssec.configured(...configured);
        configured = null;
        return dnssec;
      })
      .finally(() => {
        const apexes = deferred!;
        deferred = null;
        signing.changed(apexes);
      });
    return loading;
  };

  const openIf = (isUsed: boolean): void => {
    if (!isUsed || loading !== null) return;
    open().catch((error) => host.log.error({ reason: reasonOf(error) }, "signing cannot start"));
  };

  const decideOrder = (zone: Zone): SigningOrder => {
    if (dnssec !== null) return dnssec.decideOrder(zone);

    // The zone is to be signed, or had our signatures in the table that the server started with.
    const isOurs = typeof zone.dnssec === "object" || signing.signedAtStart.has(zone.apex);
    deferred?.add(zone.apex);
    // A server without keys receives the zone. If it waited instead, a follower would compile its
    // signed zones at each start.
    if (isOurs && !isSigner(host)) return RECEIVE;
    return deferred !== null || isOurs ? WAIT : PLAIN;
  };

  signing.use(decideOrder, {
    areAwaited(apex) {
      if (dnssec !== null) return dnssec.orders.awaitsKeys(apex);
      if (deferred === null || configured === null) return false;

      // While wiring.ts loads, every zone that is to be signed counts as waiting for its keys.
      const zones = selectSigned(configured[1].zones);
      return apex === undefined ? zones.size > 0 : zones.has(apex);
    },
    whyUnsaved: (apex) => dnssec?.stepper.findKeyFileFault(apex) ?? null,
    missed: () => [...(dnssec?.orders.missed ?? [])],
    forgetMissed: () => dnssec?.orders.missed.clear(),
  });

  openIf(
    signing.signedAtStart.size > 0 || hasKeyRows(host) || existsSync(join(host.stateFolder, NAME)),
  );

  return {
    open,
    /** `loading` stays set after the load, so this also waits for a load that is under way. */
    ifUsed: async () => loading,
    configured(loaded, state) {
      if (dnssec !== null) return dnssec.configured(loaded, state);
      configured = [loaded, state];
      openIf(selectSigned(state.zones).size > 0);
    },
    onCommand(command) {
      if (command.kind === "cluster-clock") clusterClock = command;
      dnssec?.onCommand(command);
    },
    onStore(changes) {
      if (dnssec !== null) return dnssec.onStore(changes);
      // `changes` is null if anything may have changed.
      openIf(changes?.some(({ scope }) => scope.startsWith(NAME)) ?? hasKeyRows(host));
    },
    previewRevision({ state }) {
      const { variantsMax } = host.configuration.state.loaded.node.signing;
      const excess = describeBudgetExcess(computeSignatureBudget(state), variantsMax);
      return { overridden: [], broken: excess === null ? [] : [excess] };
    },
    /**
     * While wiring.ts loads, no key state is served yet, so all lag from the first version of the
     * store.
     */
    storeLags: () => dnssec?.storeLags() ?? (loading === null ? [] : [{ scope: NAME, since: 1 }]),
    onTransition: (transition) => dnssec?.onTransition(transition),
    tick: () => dnssec?.tick(),
    metrics: () => dnssec?.metrics() ?? [],
    warnings: () => dnssec?.warnings() ?? [],
    symptoms: () => dnssec?.symptoms() ?? [],
    reportPart: () => dnssec?.reportPart() ?? { signing: isSigner(host) ? "signer" : "receiver" },
    zonePart: (apex) => dnssec?.zonePart(apex) ?? {},
    zoneTrouble: (apex) => dnssec?.zoneTrouble(apex) ?? null,
    rowsOfDeletion: async (apex) =>
      (await loading?.catch(() => null))?.rowsOfDeletion(apex) ?? NO_ROWS,
    close: async () => (await loading?.catch(() => null))?.close(),
  };
});

const WAIT = { kind: "wait" } as const;
const RECEIVE = { kind: "receive" } as const;
const PLAIN = { kind: "plain" } as const;
const NO_ROWS = { reads: [], writes: [] };

/** False while the store cannot be read. When it is readable again, `onStore` repeats this check. */
function hasKeyRows({ store }: Host): boolean {
  try {
    return store.reader.scopes(NAME).length > 0;
  } catch {
    return false;
  }
}
