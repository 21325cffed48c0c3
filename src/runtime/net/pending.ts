// SPDX-License-Identifier: Apache-2.0
/**
 * Matches replies to the pending requests of one connection or channel, by id, and gives each
 * request a promise.
 */

export interface Reply {
  readonly id: number;
  readonly value: unknown;
  /** The message with which the request is rejected; "" or absent if it has succeeded. */
  readonly error?: string;
}

export class Disconnected extends Error {}

export interface Pending {
  /** `send` gets the id that the reply will have. */
  request<T = unknown>(send: (id: number) => void): Promise<T>;
  /** A reply to an unknown id is ignored: its request may have timed out. */
  settle(reply: Reply): void;
  /** Settles every request with this reply, when the other end is gone. */
  settleAll(reply: Omit<Reply, "id">): void;
  /** Like `settleAll`, for an error whose class the caller needs. */
  rejectAll(error: Error): void;
}

export interface PendingOptions {
  readonly timeout?: { readonly ms: number; readonly error: string };
  /** Ids count up from here. */
  readonly lastId?: number;
}

interface Request extends Pick<PromiseWithResolvers<never>, "resolve" | "reject"> {
  readonly timer: NodeJS.Timeout | undefined;
}

export function createPending({ timeout, lastId = 0 }: PendingOptions = {}): Pending {
  const requests = new Map<number, Request>();
  const settle = ({ id, value, error = "" }: Reply): void => {
    const request = requests.get(id);
    if (request === undefined) return;

    requests.delete(id);
    clearTimeout(request.timer);
    if (error === "") request.resolve(value as never);
    else request.reject(new Error(error));
  };

  return {
    settle,
    request: (send) =>
      new Promise((resolve, reject) => {
        const id = ++lastId;
        const timer =
          timeout && setTimeout(settle, timeout.ms, { id, value: null, error: timeout.error });
        timer?.unref();
        requests.set(id, { resolve, reject, timer });
        send(id);
      }),
    settleAll(reply) {
      for (const id of [...requests.keys()]) settle({ id, ...reply });
    },
    rejectAll(error) {
      for (const { reject, timer } of requests.values()) {
        clearTimeout(timer);
        reject(error);
      }
      requests.clear();
    },
  };
}
