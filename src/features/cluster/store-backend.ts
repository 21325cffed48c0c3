// SPDX-License-Identifier: Apache-2.0
/**
 * The backend of the store in a cluster: the transfer thread's end of it. It keeps one connection to the
 * socket of the cluster thread, which answers each call when it is done.
 */
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { receiveFrames, sendFrame } from "../../net/frames.ts";
import { CLUSTER_SOCKET_NAME } from "../../revision/revision.ts";
import { type StoreBackend, TooLarge } from "../../threads/transfer/store-log.ts";
import { BATCH_SIZE_MAX, encodeBatch } from "./store/batch.ts";
import type { ReplicaCall, ReplicaQuestion } from "./store/replica.ts";
import { coalesce, MAY_BE_MADE } from "./store/waiting.ts";

const NOT_RUNNING = "the thread of the cluster does not run: see `azimuth fleet`";
const MIB = 1024 * 1024;

interface Reply {
  readonly id: number;
  readonly value: unknown;
  readonly error: string;
}

export function createClusterBackend(stateFolder: string): StoreBackend {
  const { call, close } = createCaller(join(stateFolder, CLUSTER_SOCKET_NAME));
  return {
    async apply(transactions) {
      const batch = await encodeBatch(transactions);
      if (batch.length <= BATCH_SIZE_MAX) return call({ method: "apply", batch });
      const size = `${Math.ceil(batch.length / MIB)} MiB after compression`;
      throw new TooLarge(
        `the change has ${size}, and a cluster takes ${BATCH_SIZE_MAX / MIB} MiB at a time: divide it`,
      );
    },
    confirm: coalesce(() => call({ method: "confirm" })),
    // The change is made, so this must not look like a refusal.
    served: (change) =>
      call({ method: "served", change }).catch((error: Error) => [
        { name: "the other servers", reason: error.message, isAbsent: true },
      ]),
    close,
  };
}

function createCaller(path: string) {
  const waiting = new Map<number, { readonly isChange: boolean; end(reply: Reply): void }>();
  let socket: Socket | null = null;
  let lastId = 0;
  const open = (): Socket => {
    const own = connect(path);
    let wasOpen = false;
    own.on("connect", () => {
      wasOpen = true;
    });
    own.on("error", () => {});
    own.on("close", () => {
      socket = null;
      for (const [id, { isChange, end }] of waiting) {
        end({ id, value: null, error: wasOpen && isChange ? MAY_BE_MADE : NOT_RUNNING });
      }
    });
    receiveFrames(own, BATCH_SIZE_MAX, (reply) =>
      waiting.get((reply as Reply).id)?.end(reply as Reply),
    );
    return own;
  };
  return {
    call: (call: ReplicaCall): Promise<never> =>
      new Promise((resolve, reject) => {
        lastId += 1;
        const end = ({ id, value, error }: Reply): void => {
          waiting.delete(id);
          if (error === "") resolve(value as never);
          else reject(new Error(error));
        };
        waiting.set(lastId, { isChange: call.method === "apply", end });
        socket ??= open();
        sendFrame(socket, { kind: "store", id: lastId, call } satisfies ReplicaQuestion);
      }),
    close: (): void => void socket?.destroy(),
  };
}
