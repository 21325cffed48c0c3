// SPDX-License-Identifier: Apache-2.0
/**
 * A "line" carries requests and replies directly between two threads of one server, over a
 * BroadcastChannel. Its main use is between the control thread, which has the table, and the
 * cluster thread, which has the connections: zones are too large to go through the main thread.
 * Either end may be restarted.
 */
import { BroadcastChannel } from "node:worker_threads";
import { createPending, type Reply } from "../../runtime/net/pending.ts";
import { OFFERS_WAIT_MS } from "./messages.ts";

/** Timeout of a request, because the other thread may be dead, or a relay silent. */
const ANSWER_MS = 3 * OFFERS_WAIT_MS;

type Frame =
  /** The other end has just started, and will not answer earlier requests. */
  | { readonly kind: "begun" }
  | { readonly kind: "ask"; readonly id: number; readonly question: unknown }
  | ({ readonly kind: "answer" } & Reply);

export interface Line<Question> {
  ask(question: Question): Promise<unknown>;
  close(): void;
}

/**
 * Opens one end of a line. The two ends find each other by the state folder and the subject.
 * `answer` handles the requests of the other end.
 */
export function openLine<Own, Other>(
  stateFolder: string,
  answer: (question: Other) => Promise<unknown>,
  subject = "signed zones",
): Line<Own> {
  const channel = new BroadcastChannel(`${subject} of ${stateFolder}`);
  const pending = createPending({
    timeout: { ms: ANSWER_MS, error: "the other thread did not answer in time" },
    // Start at a random id, so that a late reply to this thread's predecessor matches no request.
    lastId: Math.floor(Math.random() * 2 ** 48),
  });

  let isClosed = false;
  const send = (frame: Frame): void => void (isClosed || channel.postMessage(frame));
  const failAll = (): void => pending.settleAll({ value: null, error: "a thread was restarted" });

  channel.onmessage = async (event) => {
    const frame = (event as { readonly data: Frame }).data;
    if (frame.kind === "begun") return failAll();
    const { id } = frame;
    if (frame.kind === "answer") return pending.settle(frame);

    try {
      send({ kind: "answer", id, value: await answer(frame.question as Other) });
    } catch (error) {
      send({
        kind: "answer",
        id,
        value: null,
        error: (error as Error).message || "the request failed in the other thread",
      });
    }
  };

  channel.unref();
  send({ kind: "begun" });

  return {
    ask: (question) => pending.request((id) => send({ kind: "ask", id, question })),
    close() {
      isClosed = true;
      channel.close();
      failAll();
    },
  };
}
