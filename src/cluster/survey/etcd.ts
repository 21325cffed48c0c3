// SPDX-License-Identifier: Apache-2.0
/**
 * Servers of an etcd need have no port for each other, so they exchange surveys by one key each.
 * All watch these keys: a question is written once, and only its asker takes the replies.
 */
import { decode, encode } from "@msgpack/msgpack";
import { createPending, type Pending } from "../../runtime/net/pending.ts";
import { EARLIER } from "../fixed-texts.ts";
import type { ServerStatus } from "../thread/status.ts";
import { type BranchSurvey, FORGOTTEN, refused, replyOf, type SurveyReply } from "./messages.ts";
import type { OtherServers } from "./thread.ts";

type Message = (BranchSurvey & { readonly id: number }) | (SurveyReply & { readonly to: string });

/** What one topic may add to the history of etcd, which keeps each write until it is compacted. Octets a second. */
const RATE_MAX = 2000;

export interface EtcdSurveyOptions {
  readonly name: string;
  readonly statuses: () => ReadonlyMap<string, ServerStatus>;
  readonly write: (octets: Uint8Array) => Promise<void>;
  readonly answer: (survey: BranchSurvey) => Promise<Uint8Array>;
}

export function createEtcdSurveys({ name, statuses, write, answer }: EtcdSurveyOptions) {
  const open = new Map<string, Pending>();
  // A late reply to the process before this one must not fit.
  let lastId = Math.floor(Math.random() * 2 ** 48);
  const send = (message: Message): Promise<void> => write(encode(message));
  const ask: OtherServers["ask"] = (names, survey) => {
    const id = ++lastId;
    const able = names.filter((one) => statuses().get(one)?.answersSurveys);
    const sent = able.length === 0 ? null : send({ ...survey, id });
    return names.map((other) => {
      if (!able.includes(other)) return refused(other, EARLIER);
      const key = `${id} ${other}`;
      const pending = createPending({ timeout: FORGOTTEN, lastId: id - 1 });
      open.set(key, pending);
      const reply = pending.request(() => {}).finally(() => open.delete(key));
      return { name: other, tally: Promise.all([reply, sent]).then(([tally]) => tally) };
    });
  };
  return {
    others: { ask, octetsPerSecond: RATE_MAX } satisfies OtherServers,
    /** Gets what another server has written. */
    take(from: string, octets: Uint8Array): void {
      const message = decode(octets) as Message;
      if (message.kind === "survey-reply" && message.to === name) {
        open.get(`${message.id} ${from}`)?.settle(message);
      } else if (message.kind === "branch-survey") {
        // The asker names a server whose reply does not arrive.
        replyOf(message.id, answer(message))
          .then((reply) => send({ ...reply, to: from }))
          .catch(() => {});
      }
    },
  };
}
