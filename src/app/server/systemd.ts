// SPDX-License-Identifier: Apache-2.0
/**
 * Reports to systemd that the server is ready, is stopping, hands over, and still answers.
 *
 * The watchdog is reset only after the server has answered a query that it sends to its own
 * address. So systemd also restarts a server whose threads run but do not answer.
 *
 * sd_notify(3), systemd.service(5) Type=notify, WatchdogSec=.
 */

import type { BoundAddress } from "../../base/system/address.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { loadNative } from "../../runtime/dataplane/native.ts";
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";
import { askUdp } from "../../runtime/net/ask-udp.ts";
import type { UpgradeStatus } from "../../state/documents/documents.ts";
import { createNotifier, type Environment, flushNotices } from "./notify.ts";

export interface ServiceManager {
  /**
   * Reports that the server answers. The watchdog is then reset as long as one of `addresses`
   * answers. `isRelief` is true if this server takes over from another in an upgrade.
   */
  ready(addresses: readonly BoundAddress[], isRelief?: boolean): Promise<void>;
  /** Another process is to take over, has done so, or could not. */
  upgrading(status: UpgradeStatus): void;
  stopping(): Promise<void>;
}

/** Test queries within WatchdogSec. All but one may be lost. */
const QUERIES = 6;

const ANSWERING = ["READY=1", "STATUS=Answering queries"] as const;

/**
 * For a program with NOTIFY_SOCKET in its environment; `onError` gets the first failure only. `addon` is
 * null where there is none.
 */
export function connectServiceManager(
  env: Environment,
  onError: (text: string) => void,
  addon: Pick<NativeAddon, "sendNotice"> | null = loadNative().addon,
): ServiceManager {
  const send = createNotifier(env, onError, addon);
  const notify = (...values: readonly string[]): Promise<void> => send(values);
  let isEnding = false;
  let timer: NodeJS.Timeout | undefined;

  return {
    ready: async (addresses, isRelief = false) => {
      if (isEnding) return;
      // Both go in one message, so that systemd does not take the end of the old process for that
      // of the service.
      const mainPid = isRelief ? [`MAINPID=${process.pid}`] : [];
      await notify(...mainPid, ...ANSWERING);

      const limitMs = readWatchdogMs(env);
      if (limitMs === null || isEnding) return;
      timer = setInterval(async () => {
        const hasAnswer = await isAnyAnswering(addresses, limitMs / QUERIES);
        if (hasAnswer && !isEnding) await notify("WATCHDOG=1");
      }, limitMs / QUERIES);
      timer.unref();
    },
    upgrading: ({ state, to }) => {
      if (state === "failed") void notify(...ANSWERING);
      if (state === "running" && to === "") void notify("RELOADING=1", "STATUS=Upgrading");
      // Further messages of this process would be taken for those of the new one.
      if (state !== "done") return;
      isEnding = true;
      clearInterval(timer);
    },
    stopping: () => {
      isEnding = true;
      clearInterval(timer);
      void notify("STOPPING=1", "STATUS=Sending the last answers");
      return flushNotices();
    },
  };
}

/**
 * Returns the time after which systemd ends a silent server, or null if the watchdog is off or
 * meant for another process.
 */
function readWatchdogMs(env: Environment): number | null {
  const micros = Number(env["WATCHDOG_USEC"] ?? 0);
  const isOurs = env["WATCHDOG_PID"] === undefined || env["WATCHDOG_PID"] === String(process.pid);
  return micros > 0 && isOurs ? micros / 1000 : null;
}

/** Whether any of the addresses replies within this time. A refusal counts as a reply. */
async function isAnyAnswering(
  addresses: readonly BoundAddress[],
  waitMs: number,
): Promise<boolean> {
  const query = composeQuery({ name: ".", type: "SOA", id: Date.now() & 0xffff });
  const queryAddress = async ({ host, port }: BoundAddress): Promise<void> => {
    const reply = await askUdp({ host: WILDCARD_TARGETS[host] ?? host, port }, query, waitMs);
    if (reply === null) throw new Error("no answer");
  };
  return Promise.any(addresses.map(queryAddress)).then(
    () => true,
    () => false,
  );
}

/** The address at which a wildcard socket is reached. */
const WILDCARD_TARGETS: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };
