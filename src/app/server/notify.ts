// SPDX-License-Identifier: Apache-2.0
/**
 * Sends messages to systemd (sd_notify(3)).
 *
 * Node.js has no datagrams over Unix sockets, so the addon sends them, or the command
 * `systemd-notify` if there is no addon. To start a command the system copies the page tables of
 * this process, and the threads that answer wait meanwhile. With the addon there is no such delay.
 *
 * All services share one queue of systemd, which may be full. A message is then repeated until it
 * fits, and later ones wait behind it: the last message is the one that counts for systemd.
 */
import { constants } from "node:os";
import { getSystemErrorMessage } from "node:util";
import { attempts } from "../../base/system/attempts.ts";
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";

/** The longest delay of a stop or a handover. A fifth of TimeoutStopSec in the unit. */
const FLUSH_MS_MAX = 3000;
/** Less than the five seconds after which `systemd-notify` gives up on a confirmation. */
const COMMAND_MS_MAX = 4000;

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Resolves when the message is sent or dropped; never rejects. Only the addon can send descriptors.
 * They must stay open until then, or until `isOutdated` returns true, which drops the message.
 */
export type Notify = (
  values: readonly string[],
  descriptors?: readonly number[],
  isOutdated?: () => boolean,
) => Promise<void>;

/** The messages of this process, numbered from 1. Those up to `lastDropped` are not sent any more. */
const queue = { emptied: Promise.resolve(), last: 0, lastDropped: 0 };

/** `onError` gets the first failure only. */
export function createNotifier(
  env: Environment,
  onError: (text: string) => void,
  addon: Pick<NativeAddon, "sendNotice"> | null,
): Notify {
  let hasFailed = false;
  const fail = (reason: string): void => {
    if (!hasFailed) onError(`systemd cannot be notified: ${reason}`);
    hasFailed = true;
  };

  const send = (values: readonly string[], descriptors: readonly number[]) => {
    if (addon === null) return runCommand(env, values, fail);

    const path = env["NOTIFY_SOCKET"] ?? "";
    const error = addon.sendNotice(path, values.join("\n"), Int32Array.from(descriptors));
    if (error === constants.errno.EAGAIN) return "busy";
    if (error !== 0) fail(getSystemErrorMessage(-error));
    return "done";
  };

  return (values, descriptors = [], isOutdated = () => false) => {
    const number = ++queue.last;
    queue.emptied = queue.emptied.then(async () => {
      for await (const _ of attempts({})) {
        if (number <= queue.lastDropped || isOutdated()) return;
        if ((await send(values, descriptors)) === "done") return;
      }
    });
    return queue.emptied;
  };
}

/**
 * Waits a few seconds for the queued messages, and drops the rest. Afterwards their descriptors may
 * be closed, and none of them can arrive behind those of the next server.
 */
export async function flushNotices(): Promise<void> {
  const { emptied, last } = queue;
  const timer = setTimeout(() => {
    queue.lastDropped = last;
  }, FLUSH_MS_MAX);
  await emptied;
  clearTimeout(timer);
}

async function runCommand(
  env: Environment,
  values: readonly string[],
  fail: (reason: string) => void,
): Promise<"busy" | "done"> {
  const { execFile } = await import("node:child_process");
  return new Promise((resolve) => {
    execFile("systemd-notify", values, { env, timeout: COMMAND_MS_MAX }, (error) => {
      if (error?.killed) return resolve("busy");
      if (error !== null) fail(error.message.trim());
      resolve("done");
    });
  });
}
