// SPDX-License-Identifier: Apache-2.0
/** With which servers a zone is exchanged, and how that has gone. The transfer thread knows the results. */

import { rcodeText } from "../../dns/protocol/iana.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { needsTransfer, type ZoneExchange } from "../../runtime/dataplane/transfer-link.ts";
import { remoteAt } from "../../steering/resource/address-remote.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { AccessRule, Remote, Zone } from "../../steering/resource/types.ts";
import type { TransfersDocument } from "./schemas.ts";

/** After that the settings are given without results. Milliseconds. */
const ANSWER_MS = 3000;

export function createExchanges({ transfer, configuration }: Host) {
  /** By apex. Requests at the same time share an answer. */
  const waiting = new Map<string, PromiseWithResolvers<ZoneExchange | null>>();

  const ask = (apex: string): Promise<ZoneExchange | null> => {
    const known = waiting.get(apex);
    if (known !== undefined) return known.promise;
    const answer = Promise.withResolvers<ZoneExchange | null>();
    const timer = setTimeout(answer.resolve, ANSWER_MS, null);
    waiting.set(apex, answer);
    transfer.ask(apex, "report");
    return answer.promise.finally(() => {
      clearTimeout(timer);
      waiting.delete(apex);
    });
  };

  return {
    reported: (apex: string, exchange: ZoneExchange): void => waiting.get(apex)?.resolve(exchange),
    async describe(zone: Zone): Promise<TransfersDocument> {
      // A question would start the thread.
      const exchange = needsTransfer([zone]) ? await ask(zone.apex) : { notified: [], sent: [] };
      return documentOf(zone, configuration.desired().remotes, exchange);
    },
  };
}

export function documentOf(
  { apex, transfer }: Pick<Zone, "apex" | "transfer">,
  remotes: readonly Remote[],
  exchange: ZoneExchange | null,
): TransfersDocument {
  const { notified = [], sent = [] } = exchange ?? {};
  const serverOf = (id: string) => {
    const row = resourceOf(remotes, id);
    const remote = row ?? remoteAt(id) ?? notified.find((one) => one.remote.id === id)?.remote;
    const addresses = remote?.addresses.map(printServer) ?? [];
    const [key, tls] = [remote?.key ?? null, Boolean(remote?.tls)];
    return { remote: row?.id ?? (remote ? null : id), addresses, key, tls };
  };
  const lastOf = (id: string) => {
    const last = notified.find(({ remote }) => remote.id === id);
    if (last === undefined) return null;
    const { state, serial, tries, rcode, sentAtMs } = last;
    const at = sentAtMs === null ? null : new Date(sentAtMs).toISOString();
    return { state, serial, tries, rcode: rcode < 0 ? null : rcodeText(rcode), at };
  };
  const targets = new Set([...transfer.notify, ...notified.map(({ remote }) => remote.id)]);
  const rules = (list: readonly AccessRule[]) => list.map((rule) => ({ ...rule }));
  return {
    zone: apex,
    primaries: transfer.primaries.map(serverOf),
    notify: Array.from(targets, (id) => ({ ...serverOf(id), last: lastOf(id) })),
    notifyNs: transfer.notifyNs !== undefined,
    ...(transfer.allowQuery && { allowQuery: rules(transfer.allowQuery) }),
    allowTransfer: rules(transfer.allowTransfer),
    allowNotify: rules(transfer.allowNotify),
    allowUpdate: rules(transfer.allowUpdate),
    allowUpdateForwarding: rules(transfer.allowUpdateForwarding ?? []),
    transferSteered: transfer.steered,
    catalogGroups: [...(transfer.catalogGroups ?? [])],
    sent: sent.map(({ atMs, ...one }) => ({ ...one, at: new Date(atMs).toISOString() })),
    hasResults: exchange !== null,
  };
}
