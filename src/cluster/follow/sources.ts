// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a follower connected to one of the servers that it may follow: first the relays nearby, then
 * the servers of the cluster. Each follower begins with another one, so that they share the work.
 *
 * A server that publishes nothing new for SILENT_MS is left for the next one, even if its connection
 * works: it may be cut off from the cluster itself. While all of them are silent, the cluster has no
 * leader, and the follower waits longer with each round.
 */
import type { SecureContext } from "node:tls";
import type { NamedAddress } from "../../state/config/listen.ts";
import { type FollowLink, type FollowLinkOptions, openFollowLink } from "./link.ts";
import { createRelayCheck, type RelayCheckOptions } from "./relay-check.ts";

/** Milliseconds. */
const SILENT_MS = { min: 3000, max: 48_000 } as const;
/** Before the next server is called after one has refused the connection. */
const AGAIN_MS = { min: 100, max: 3200 } as const;
const POLL_MS = 250;
/** A longer gap between two polls means that this thread has stalled. It then gets as long to read what has arrived. */
const STALL_MS = 1000;

export interface Sources {
  /** The connection in use; null if there is none at the moment. */
  link(): FollowLink | null;
  /** Something new has come from it. */
  alive(): void;
  close(): void;
}

export interface SourcesOptions
  extends Pick<FollowLinkOptions, "name" | "onFrame" | "ownTrouble" | "roster">,
    Pick<RelayCheckOptions, "newerThanNow"> {
  readonly relays: readonly NamedAddress[];
  /** Read again for each connection: voters join and leave. */
  readonly follow: readonly NamedAddress[];
  /** Of the revision that is here. */
  readonly index: () => number;
  /** Throws what is wrong with the certificate. */
  readonly context: () => SecureContext;
  /** Nothing new comes, for that reason; "": something has come again. */
  readonly onTrouble: (text: string) => void;
}

export function openSources(options: SourcesOptions): Sources {
  let { follow } = options;
  let order = [...turned(options.relays), ...turned(follow)];
  let at = 0;
  let link: FollowLink | null = null;
  let timer: NodeJS.Timeout | null = null;
  let updatedAt = performance.now();
  let waits = shortestWaits();
  const notify = onChange(options.onTrouble);
  /** By server: why it was left, since something new came last. */
  const reasons = new Map<string, string>();
  const disconnect = (): void => {
    const last = link;
    link = null;
    last?.close();
    if (timer !== null) clearTimeout(timer);
  };
  const turnTo = (next: number, afterMs: number): void => {
    disconnect();
    at = next;
    timer = setTimeout(open, afterMs);
  };
  /** Goes on with the next server; `why` the last one was left. */
  const leave = (why: string, afterMs: number): void => {
    const next = (at + 1) % order.length;
    reasons.set(order[at]!.name, why);
    if (next === 0) notify(troubleText(order, reasons));
    turnTo(next, afterMs);
  };
  const fail = (why: string): void => {
    leave(why, waits.againMs * (0.5 + Math.random()));
    waits.againMs = Math.min(waits.againMs * 2, AGAIN_MS.max);
  };
  const call = callerFor(options);
  const open = (): void => {
    if (options.follow !== follow) {
      ({ follow } = options);
      order = [...order.slice(0, options.relays.length), ...turned(follow)];
      at %= order.length;
    }
    updatedAt = performance.now();
    try {
      const own: FollowLink = call(order[at]!, {
        onFrame: (frame) => void (link === own && options.onFrame(frame)),
        onEnd: (reason) => void (link === own && fail(reason || "it has ended the connection")),
      });
      link = own;
    } catch (error) {
      fail((error as Error).message);
    }
  };
  const relayCheck = createRelayCheck({
    relays: order.slice(0, options.relays.length),
    open: call,
    newerThanNow: options.newerThanNow,
    onFound: (relay) => turnTo(relay, 0),
  });
  const isCatchingUp = watchStalls();
  const pollTimer = setInterval(() => {
    relayCheck.poll(options.relays.length > 0 && at >= options.relays.length);
    if (isCatchingUp(updatedAt)) return;
    if (link === null || performance.now() - updatedAt <= waits.silentMs) return;
    if (at === order.length - 1) waits.silentMs = Math.min(waits.silentMs * 2, SILENT_MS.max);
    leave("it sends no updates", 0);
  }, POLL_MS);
  open();
  return {
    link: () => (link?.isOpen() ? link : null),
    alive() {
      updatedAt = performance.now();
      waits = shortestWaits();
      reasons.clear();
      notify("");
    },
    close() {
      clearInterval(pollTimer);
      relayCheck.close();
      disconnect();
    },
  };
}

/**
 * Returns a check for each poll: whether updates may still be unread after a stall of this thread. Timers run before
 * sockets are read, so a follower that was paused would otherwise leave a healthy server. Only the first stall since
 * the last update counts, so that an overloaded follower still leaves a silent one.
 */
function watchStalls(): (updatedAt: number) => boolean {
  let polledAt = performance.now();
  let resumedAt = Number.NEGATIVE_INFINITY;
  return (updatedAt) => {
    const now = performance.now();
    if (now - polledAt > STALL_MS && resumedAt < updatedAt) resumedAt = now;
    polledAt = now;
    return now - resumedAt < STALL_MS;
  };
}

/** With the reason of each server: one that was removed itself is only silent, while the others refuse. */
function troubleText(order: readonly NamedAddress[], reasons: ReadonlyMap<string, string>): string {
  const names = order.map(({ name }) => name).filter((name) => reasons.has(name));
  const byReason = Map.groupBy(names.sort(), (name) => reasons.get(name));
  const parts = Array.from(byReason, ([why, servers]) => `${servers.join(", ")}: ${why}`);
  return `no server of the cluster sends updates; ${parts.join("; ")}`;
}

function shortestWaits(): { silentMs: number; againMs: number } {
  return { silentMs: SILENT_MS.min, againMs: AGAIN_MS.min };
}

function callerFor({
  name,
  ownTrouble,
  index,
  context,
  roster,
}: SourcesOptions): RelayCheckOptions["open"] {
  return (server, handlers) => {
    const own = { name, index: index(), context: context(), ownTrouble, roster };
    return openFollowLink(server, { ...own, ...handlers });
  };
}

/** Calls `act` only for another text than the last one. */
function onChange(act: (text: string) => void): (text: string) => void {
  let last = "";
  return (text) => {
    if (text !== last) act(text);
    last = text;
  };
}

/** The same list, beginning somewhere else. */
function turned(list: readonly NamedAddress[]): readonly NamedAddress[] {
  const first = Math.floor(Math.random() * list.length);
  return [...list.slice(first), ...list.slice(0, first)];
}
