// SPDX-License-Identifier: Apache-2.0
/**
 * Sends messages to systemd (sd_notify(3)).
 *
 * Node.js has no datagrams over Unix sockets, so the addon sends them, or the command
 * `systemd-notify` if there is no addon. To start a command the system copies the page tables of
 * this process, and the threads that answer wait meanwhile. With the addon there is no such delay.
 */
import { getSystemErrorMessage } from "node:util";
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Never rejects. With the addon the message has been sent when the call returns. Only the addon can
 * send descriptors.
 */
export type Notify = (values: readonly string[], descriptors?: readonly number[]) => Promise<void>;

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

  let sent = Promise.resolve();
  return async (values, descriptors = []) => {
    if (addon === null) {
      // The commands run one after the other, because the last message is the one that counts for
      // systemd.
      sent = sent.then(() => runCommand(env, values, fail));
      return sent;
    }
    const path = env["NOTIFY_SOCKET"] ?? "";
    const error = addon.sendNotice(path, values.join("\n"), Int32Array.from(descriptors));
    if (error !== 0) fail(getSystemErrorMessage(-error));
  };
}

async function runCommand(
  env: Environment,
  values: readonly string[],
  fail: (reason: string) => void,
): Promise<void> {
  const { execFile } = await import("node:child_process");
  return new Promise((resolve) => {
    execFile("systemd-notify", values, { env, timeout: 5000 }, (error) => {
      if (error !== null) fail(error.message.trim());
      resolve();
    });
  });
}
