// SPDX-License-Identifier: Apache-2.0
/**
 * The transfer thread's client for changing the store in a cluster. It forwards each call over one
 * connection to the socket of the cluster thread, which replies when the call is done.
 */
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { receiveFrames, sendFrame } from "../runtime/net/frames.ts";
import { createPending, Disconnected, type Reply } from "../runtime/net/pending.ts";
import { type StoreBackend, TooLarge } from "../runtime/threads/transfer/store-log.ts";
import { CLUSTER_SOCKET_NAME } from "../state/revision/revision.ts";
import { BATCH_SIZE_MAX, encodeBatch } from "./store/batch.ts";
import type { ReplicaCall, ReplicaQuestion } from "./store/replica.ts";
import { coalesce, MAY_BE_MADE } from "./store/waiting.ts";

const NOT_RUNNING =
  "the server has no contact with its cluster, as during a start: try again, or see `azimuth fleet`";
const MIB = 1024 * 1024;

export function createClusterBackend(stateFolder: string): StoreBackend {
  const { call, close } = createCaller(join(stateFolder, CLUSTER_SOCKET_NAME));
  return {
    async apply(transactions) {
      const batch = await encodeBatch(transactions);
      if (
        batch.length <= BATCH_SIZE_MAX ||
        transactions.some((transaction) => transaction.isIndivisible)
      )
        return call({ method: "apply", batch });

      const size = `${Math.ceil(batch.length / MIB)} MiB after compression`;
      throw new TooLarge(
        `the change has ${size}, but a cluster accepts at most ${BATCH_SIZE_MAX / MIB} MiB in one change: split it`,
      );
    },
    confirm: coalesce(() => call({ method: "confirm" })),
    // The change is already committed, so an error here must not look like a refusal.
    served: (change) =>
      call({ method: "served", change }).catch((error: Error) => [
        { name: "the other servers", reason: error.message, isAbsent: true },
      ]),
    close,
  };
}

function createCaller(path: string) {
  const pending = createPending();
  let socket: Socket | null = null;

  const open = (): Socket => {
    const opened = connect(path);
    let wasOpen = false;
    opened.on("connect", () => {
      wasOpen = true;
    });
    opened.on("error", () => {});
    opened.on("close", () => {
      socket = null;
      pending.rejectAll(wasOpen ? new Disconnected(MAY_BE_MADE) : new Error(NOT_RUNNING));
    });
    receiveFrames(opened, BATCH_SIZE_MAX, (reply) => pending.settle(reply as Reply));
    return opened;
  };

  return {
    call: (call: ReplicaCall): Promise<never> =>
      pending
        .request<never>((id) => {
          socket ??= open();
          sendFrame(socket, { kind: "store", id, call } satisfies ReplicaQuestion);
        })
        .catch((error: Error) => {
          // Only for `apply` does a lost connection mean that a change may have been made.
          const isChange = call.method === "apply";
          throw error instanceof Disconnected && !isChange ? new Error(NOT_RUNNING) : error;
        }),
    close: (): void => void socket?.destroy(),
  };
}
