// SPDX-License-Identifier: Apache-2.0
/**
 * Checks periodically whether a relay works again, for a follower that had to fall back from its
 * relays to a server of the cluster.
 *
 * It uses a second connection, so the follower misses nothing while the relay is still broken. A
 * relay that has just started sends the messages from its disk. So a relay only counts as working
 * when it sends newer health than this server had when the connection was opened.
 */
import { computeBackoff } from "../../base/common/backoff.ts";
import type { NamedAddress } from "../../state/config/listen.ts";
import type { FollowLink, FollowLinkOptions } from "./link.ts";

/**
 * The pause between two checks. It doubles each time and varies by up to 50 %, so that the
 * followers of a restarted relay do not all return at once.
 */
const PAUSE_MS = { min: 4000, max: 40_000 } as const;
/** Timeout of a check. The cluster publishes every second. */
const CHECK_MS = 4000;

export interface RelayCheck {
  /**
   * Call this often. `isAway` is true if the follower has relays but is connected to none of them.
   */
  poll(isAway: boolean): void;
  close(): void;
}

export interface RelayCheckOptions {
  readonly relays: readonly NamedAddress[];
  /** Opens a connection. Throws if the certificate of this server is unusable. */
  readonly open: (
    relay: NamedAddress,
    handlers: Pick<FollowLinkOptions, "onFrame" | "onEnd">,
  ) => FollowLink;
  /** Returns a predicate for frames with newer health than this server has at this moment. */
  readonly newerThanNow: () => (frame: Parameters<FollowLinkOptions["onFrame"]>[0]) => boolean;
  /** Called with the index of a relay that works. */
  readonly onFound: (relayIndex: number) => void;
}

export function createRelayCheck(options: RelayCheckOptions): RelayCheck {
  const { relays, newerThanNow, onFound } = options;
  let link: FollowLink | null = null;
  let relayIndex = 0;
  let failures = 0;
  /**
   * When the next check begins, or the running one times out; null while there is nothing to check.
   */
  let dueAt: number | null = null;

  const disconnect = (): void => {
    const last = link;
    link = null;
    last?.close();
  };

  const scheduleNextCheck = (): void => {
    disconnect();
    failures += 1;
    dueAt = performance.now() + computeBackoff(failures, PAUSE_MS) * (0.5 + Math.random());
  };

  const startCheck = (): void => {
    relayIndex = (relayIndex + 1) % relays.length;
    dueAt = performance.now() + CHECK_MS;
    const isNewer = newerThanNow();

    const opened: FollowLink = options.open(relays[relayIndex]!, {
      onFrame(frame) {
        if (link !== opened || !isNewer(frame)) return;
        disconnect();
        onFound(relayIndex);
      },
      onEnd: () => void (link === opened && scheduleNextCheck()),
    });
    link = opened;
  };

  return {
    poll(isAway) {
      if (!isAway) {
        disconnect();
        dueAt = null;
        failures = 0;
        return;
      }

      if (dueAt === null) return scheduleNextCheck();
      if (performance.now() <= dueAt) return;

      // The running check has timed out.
      if (link !== null) return scheduleNextCheck();

      try {
        startCheck();
      } catch {
        // The connection to the cluster reports what is wrong with the certificate.
        scheduleNextCheck();
      }
    },
    close: disconnect,
  };
}
