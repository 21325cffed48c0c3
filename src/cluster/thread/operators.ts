// SPDX-License-Identifier: Apache-2.0
/**
 * Listens on the Unix socket of the cluster thread in the state folder, over which commands and
 * other threads send their requests. There is no authentication: every process that can open the
 * socket may change the configuration.
 *
 * Requests without an `id` are answered in the order of their arrival. One with an `id` is answered
 * as soon as it is done.
 */

import { once } from "node:events";
import { chmodSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { explainShortage } from "../../base/system/budget/room.ts";
import { createCloser } from "../../base/system/close-server.ts";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { CHANGE_SIZE_MAX } from "../../state/revision/changes.ts";
import type { ClusterQuestion } from "../../state/revision/documents.ts";
import type { InviteQuestion } from "../identity/invitations.ts";
import type { VaultQuestion } from "../keys/vault.ts";
import type { RecoverQuestion } from "../raft/recover.ts";
import type { ReplicaQuestion } from "../store/replica.ts";
import { isDiskError } from "./disk.ts";

export type OperatorQuestion =
  | VaultQuestion
  | ClusterQuestion
  | ReplicaQuestion
  | RecoverQuestion
  | InviteQuestion;

const RETRY_MS = 5000;
/** A request is in memory three times: as pieces, as a whole, and decoded. */
const FRAME_COPIES = 3;

/**
 * Returns the function that closes the socket. Rejects if it cannot be opened, except after a disk
 * error, which is retried.
 */
export async function listenToOperators(
  path: string,
  answer: (question: unknown) => Promise<unknown>,
  lacksPort = (): boolean => false,
): Promise<() => Promise<void>> {
  const server = createServer((socket) => {
    socket.on("error", () => {});

    let queueTail: Promise<void> = Promise.resolve();
    const isAdmitted = (size: number): boolean => {
      const shortage = explainShortage(FRAME_COPIES * size);
      if (shortage !== null)
        sendFrame(socket, { value: null, error: `the request is refused: ${shortage}` });
      return shortage === null;
    };

    const onQuestion = (question: unknown): void => {
      const id = (question as { readonly id?: number } | null)?.id;
      const respond = async (): Promise<void> => {
        const reply = await answer(question).then(
          (value) => ({ value, error: "" }),
          (error: Error) => ({
            value: null,
            error: error.message,
            ...(lacksPort() && { lacksPort: true }),
          }),
        );
        if (socket.writable) sendFrame(socket, id === undefined ? reply : { ...reply, id });
      };

      if (id === undefined) queueTail = queueTail.then(respond);
      else void respond();
    };

    receiveFrames(socket, 2 * CHANGE_SIZE_MAX, onQuestion, isAdmitted);
  });

  const closeServer = createCloser(server);
  let retry: NodeJS.Timeout | undefined;
  const listen = async (): Promise<void> => {
    try {
      // Remove the socket of a killed server. That is safe, because this server owns the state
      // folder.
      rmSync(path, { force: true });
      await once(server.listen(path), "listening");
      chmodSync(path, 0o600);
    } catch (error) {
      if (!isDiskError(error)) throw error;
      server.close();
      // Health and drains work without the socket. The parts that save the state log the disk
      // error.
      retry = setTimeout(() => void listen().catch(() => {}), RETRY_MS);
    }
  };

  await listen();
  return () => {
    clearTimeout(retry);
    return closeServer();
  };
}
