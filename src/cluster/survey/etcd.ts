// SPDX-License-Identifier: Apache-2.0
/**
 * Carries surveys between the servers of an etcd cluster, which need not have ports for each other.
 * Each server writes its questions and replies to one key, and all watch these keys. A question is
 * written once, and only its asker takes the replies.
 */
import { decode, encode } from "@msgpack/msgpack";
import { createPending, type Pending } from "../../runtime/net/pending.ts";
import { type BranchSurvey, buildSurveyReply, FORGOTTEN, type SurveyReply } from "./messages.ts";
import type { OtherServers } from "./thread.ts";

type Message = (BranchSurvey & { readonly id: number }) | (SurveyReply & { readonly to: string });

/**
 * How many octets a second one topic may add to the history of etcd, which keeps each write until
 * it is compacted.
 */
const RATE_MAX = 2000;

export interface EtcdSurveyOptions {
  readonly name: string;
  readonly write: (octets: Uint8Array) => Promise<void>;
  readonly answer: (survey: BranchSurvey) => Promise<Uint8Array>;
}

export function createEtcdSurveys({ name, write, answer }: EtcdSurveyOptions) {
  const pendingByKey = new Map<string, Pending>();
  // Start at a random id, so that a late reply to this process's predecessor matches no question.
  let lastId = Math.floor(Math.random() * 2 ** 48);
  const send = (message: Message): Promise<void> => write(encode(message));

  const ask: OtherServers["ask"] = (names, survey) => {
    const id = ++lastId;
    const sent = names.length === 0 ? null : send({ ...survey, id });

    return names.map((other) => {
      const key = `${id} ${other}`;
      const pending = createPending({ timeout: FORGOTTEN, lastId: id - 1 });
      pendingByKey.set(key, pending);
      const reply = pending.request(() => {}).finally(() => pendingByKey.delete(key));
      return { name: other, tally: Promise.all([reply, sent]).then(([tally]) => tally) };
    });
  };

  return {
    others: { ask, octetsPerSecond: RATE_MAX } satisfies OtherServers,
    take(from: string, octets: Uint8Array): void {
      const message = decode(octets) as Message;
      if (message.kind === "survey-reply" && message.to === name) {
        pendingByKey.get(`${message.id} ${from}`)?.settle(message);
      } else if (message.kind === "branch-survey") {
        // If the reply cannot be written, the asker reports this server as missing.
        buildSurveyReply(message.id, answer(message))
          .then((reply) => send({ ...reply, to: from }))
          .catch(() => {});
      }
    },
  };
}
