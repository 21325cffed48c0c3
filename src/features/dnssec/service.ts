// SPDX-License-Identifier: Apache-2.0
/**
 * Signs zones. A server without a signed zone loads only this file; the first zone with `dnssec`, with a
 * row, with key files or with signatures of ours loads wiring.ts. Until that is done, all zones wait.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/reason.ts";
import { createFilter } from "../../base/sorted-list.ts";
import { signingOf } from "../../config/node/section.ts";
import type { SigningOrder } from "../../reconcile/next-signing.ts";
import { apexOf } from "../../resource/changes.ts";
import type { DesiredState, Zone } from "../../resource/types.ts";
import { defineService, type Host, type Service } from "../../service-host/service.ts";
import { budgetExcess, budgetOf } from "../../sign/budget.ts";
import type { ControlCommand, LastGood } from "../../threads/messages.ts";
import { isSigner } from "./signer-role.ts";
import type { Dnssec } from "./wiring.ts";

export interface DnssecService extends Service {
  /** Null while no zone is signed or is to be. */
  ifUsed(): Promise<Dnssec | null>;
  open(): Promise<Dnssec>;
}

/** The name of the key folder, and the start of all scopes with keys. Their own files import too much. */
const NAME = "dnssec";

export const service = defineService("dnssec", (host): DnssecService => {
  const { signing } = host.loop;
  const wanted = createFilter<Zone>(apexOf, ({ dnssec }) => typeof dnssec === "object");
  /** Not null during the import. */
  let held: Set<string> | null = null;
  let dnssec: Dnssec | null = null;
  let loading: Promise<Dnssec> | null = null;
  // What wiring.ts has missed.
  let configured: readonly [LastGood, DesiredState] | null = null;
  let clusterClock: ControlCommand | null = null;

  const open = (): Promise<Dnssec> => {
    if (loading !== null) return loading;
    held = new Set();
    loading = import("./wiring.ts")
      .then(({ openDnssec }) => {
        dnssec = openDnssec(host, wanted);
        if (clusterClock !== null) dnssec.onCommand(clusterClock);
        if (configured !== null) dnssec.configured(...configured);
        configured = null;
        return dnssec;
      })
      .finally(() => {
        const apexes = held!;
        held = null;
        signing.changed(apexes);
      });
    return loading;
  };
  const openIf = (isUsed: boolean): void => {
    if (!isUsed || loading !== null) return;
    open().catch((error) => host.log.error({ reason: reasonOf(error) }, "signing cannot start"));
  };

  const orderOf = (zone: Zone): SigningOrder => {
    if (dnssec !== null) return dnssec.orderOf(zone);
    const isOurs = typeof zone.dnssec === "object" || signing.signedAtStart.has(zone.apex);
    held?.add(zone.apex);
    // Otherwise a follower would compile its signed zones at each start.
    if (isOurs && !isSigner(host)) return RECEIVE;
    return held !== null || isOurs ? WAIT : PLAIN;
  };
  signing.use(orderOf, {
    areAwaited(apex) {
      if (dnssec !== null) return dnssec.orders.awaitsKeys(apex);
      // The first zone that is to be signed waits for the import too.
      const zones = held !== null && configured !== null ? wanted(configured[1].zones) : null;
      return zones !== null && (apex === undefined ? zones.size > 0 : zones.has(apex));
    },
    whyUnsaved: (apex) => dnssec?.stepper.unsavedKey(apex) ?? null,
    missed: () => [...(dnssec?.orders.missed ?? [])],
    forgetMissed: () => dnssec?.orders.missed.clear(),
  });
  openIf(
    signing.signedAtStart.size > 0 || hasRows(host) || existsSync(join(host.stateFolder, NAME)),
  );
  return {
    open,
    ifUsed: async () => loading,
    configured(loaded, state) {
      if (dnssec !== null) return dnssec.configured(loaded, state);
      configured = [loaded, state];
      openIf(wanted(state.zones).size > 0);
    },
    onCommand(command) {
      if (command.kind === "cluster-clock") clusterClock = command;
      dnssec?.onCommand(command);
    },
    onStore(changes) {
      if (dnssec !== null) return dnssec.onStore(changes);
      openIf(changes?.some(({ scope }) => scope.startsWith(NAME)) ?? hasRows(host));
    },
    previewRevision({ state }) {
      const { variantsMax } = signingOf(host.configuration.state.loaded.node);
      const excess = budgetExcess(budgetOf(state), variantsMax);
      return { overridden: [], broken: excess === null ? [] : [excess] };
    },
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

/** False while the store cannot be read: when it can again, `onStore` is called. */
function hasRows({ store }: Host): boolean {
  try {
    return store.reader.scopes(NAME).length > 0;
  } catch {
    return false;
  }
}
