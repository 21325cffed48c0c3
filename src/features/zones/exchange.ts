// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the transfers of one zone for the API: its primaries, NOTIFY targets and access rules,
 * with the results of the last NOTIFYs, outgoing transfers and queries for serials. The settings come from the
 * configuration; the results are requested from the transfer thread.
 */

import { rcodeText } from "../../dns/protocol/iana.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { ZoneExchange } from "../../runtime/dataplane/transfer-link.ts";
import { needsTransfer } from "../../runtime/dataplane/transfer-wanted.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import { remoteFromAddressId } from "../../steering/resource/address-remote.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { notifiesServers } from "../../steering/resource/roles.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { AccessRule, Remote, Zone } from "../../steering/resource/types.ts";
import type { TransfersDocument } from "./schemas.ts";

/**
 * The time to wait for the transfer thread. After it, the settings are returned without results.
 * Milliseconds.
 */
const ANSWER_MS = 3000;

export type SecondarySerials = NonNullable<ZoneStatus["secondaries"]>;

export function createExchanges({ transfer, configuration }: Host) {
  /**
   * The pending requests to the transfer thread, by apex. Concurrent API requests share one answer.
   */
  const waiting = new Map<string, PromiseWithResolvers<ZoneExchange | null>>();

  const requestResults = (apex: string): Promise<ZoneExchange | null> => {
    const pending = waiting.get(apex);
    if (pending !== undefined) return pending.promise;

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
      // A request would start the transfer thread, so a zone without transfers makes none.
      const exchange = needsTransfer([zone])
        ? await requestResults(zone.apex)
        : { notified: [], sent: [], checked: [] };
      return buildTransfersDocument(zone, configuration.desired().remotes, exchange);
    },
    async listSerials({ apex, transfer }: Zone): Promise<SecondarySerials> {
      const exchange = notifiesServers(transfer) ? await requestResults(apex) : null;
      return (exchange?.checked ?? []).map(({ askedAtMs, ...checked }) => ({
        ...checked,
        askedAt: askedAtMs === null ? null : new Date(askedAtMs).toISOString(),
      }));
    },
  };
}

/** Builds the document of the API. `exchange` is null if the transfer thread did not answer. */
export function buildTransfersDocument(
  { apex, transfer }: Pick<Zone, "apex" | "transfer">,
  remotes: readonly Remote[],
  exchange: ZoneExchange | null,
): TransfersDocument {
  const { notified = [], sent = [] } = exchange ?? {};

  const describeServer = (id: string) => {
    const configured = findResource(remotes, id);
    const remote =
      configured ??
      remoteFromAddressId(id) ??
      notified.find((target) => target.remote.id === id)?.remote;
    const addresses = remote?.addresses.map(printServer) ?? [];
    const [key, tls] = [remote?.key ?? null, Boolean(remote?.tls)];
    return { remote: configured?.id ?? (remote ? null : id), addresses, key, tls };
  };

  const describeLastNotify = (id: string) => {
    const last = notified.find(({ remote }) => remote.id === id);
    if (last === undefined) return null;
    const { state, serial, tries, rcode, sentAtMs } = last;
    const at = sentAtMs === null ? null : new Date(sentAtMs).toISOString();
    return { state, serial, tries, rcode: rcode < 0 ? null : rcodeText(rcode), at };
  };

  const targets = new Set([...transfer.notify, ...notified.map(({ remote }) => remote.id)]);
  const copyRules = (list: readonly AccessRule[]) => list.map((rule) => ({ ...rule }));
  return {
    zone: apex,
    primaries: transfer.primaries.map(describeServer),
    notify: Array.from(targets, (id) => ({ ...describeServer(id), last: describeLastNotify(id) })),
    notifyNs: transfer.notifyNs !== undefined,
    ...(transfer.allowQuery && { allowQuery: copyRules(transfer.allowQuery) }),
    allowTransfer: copyRules(transfer.allowTransfer),
    allowNotify: copyRules(transfer.allowNotify),
    allowUpdate: copyRules(transfer.allowUpdate),
    allowUpdateForwarding: copyRules(transfer.allowUpdateForwarding ?? []),
    transferSteered: transfer.steered,
    catalogGroups: [...(transfer.catalogGroups ?? [])],
    sent: sent.map(({ atMs, ...sentTransfer }) => ({
      ...sentTransfer,
      at: new Date(atMs).toISOString(),
    })),
    hasResults: exchange !== null,
  };
}
