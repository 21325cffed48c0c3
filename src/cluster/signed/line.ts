// SPDX-License-Identifier: Apache-2.0
/**
 * Questions between the control thread, which has the table, and the cluster thread, which has the
 * connections. Either may be restarted, and zones are too large to go by way of the main thread.
 */
import { BroadcastChannel } from "node:worker_threads";
import { createPending, type Reply } from "../../runtime/net/pending.ts";
import { OFFERS_WAIT_MS } from "./messages.ts";

/** The other thread may be dead, or a relay mute. Milliseconds. */
const ANSWER_MS = 3 * OFFERS_WAIT_MS;

type Frame =
  /** The other end is new, and knows no earlier question. */
  | { readonly kind: "begun" }
  | { readonly kind: "ask"; readonly id: number; readonly question: unknown }
  | ({ readonly kind: "answer" } & Reply);

export interface Line<Question> {
  ask(question: Question): Promise<unknown>;
  close(): void;
}

/** The two ends find each other by the state folder and the subject. */
export function openLine<Own, Other>(
  stateFolder: string,
  answer: (question: Other) => Promise<unknown>,
  subject = "signed zones",
): Line<Own> {
  const channel = new BroadcastChannel(`${subject} of ${stateFolder}`);
  const pending = createPending({
    timeout: { ms: ANSWER_MS, error: "the other thread did not answer in time" },
    // A late answer to the thread before this one must not fit.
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
