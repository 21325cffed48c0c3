// SPDX-License-Identifier: Apache-2.0
/**
 * Passes an UPDATE on to the cluster if this follower lacks the secret of its key.
 *
 * The follower cannot check the signature, so it never applies such an update: a voter checks it, and signs
 * the reply. But a voter sees only the follower's address, so the rule for the client is checked here.
 */
import { Opcode, Rcode } from "../../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../../dns/protocol/message.ts";
import { lowerName, nameToText } from "../../../dns/protocol/names.ts";
import { describeClient, parseAccessRules } from "../../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../../runtime/threads/transfer/context.ts";
import {
  buildBareReply,
  type UnknownKeyHandler,
} from "../../../runtime/threads/transfer/requests.ts";
import type { SlowJob } from "../../../runtime/threads/transfer/slow-jobs.ts";
import { mayPass } from "../../../serving/transfer/access.ts";

/**
 * The most updates being forwarded at once. Any client can name a key, and must not be able to
 * flood the connection to the cluster.
 */
const PASSING_MAX = 32;

export function createUncheckedUpdates(context: TransferContext): UnknownKeyHandler {
  let passing = 0;

  return async (job, keyName) => {
    const { passUpdate } = context;
    if (passUpdate === undefined || !isAllowedUpdate(context, job, keyName)) return false;

    const { octets } = job.request;
    passing += 1;
    const reply = passing > PASSING_MAX ? null : await passUpdate(octets);
    passing -= 1;

    await job.send(reply ?? buildBareReply(octets, Rcode.SERVFAIL), true);
    return true;
  };
}

/** Whether the request is an UPDATE that the zone would allow if its signature were valid. */
function isAllowedUpdate(context: TransferContext, job: SlowJob, keyName: Uint8Array): boolean {
  const name = nameToText(lowerName(keyName));
  const key = context.wanted().absentKeys?.find((absent) => absent.name === name);
  if (key === undefined) return false;

  const message = readMessage(job.request.octets);
  if (!isMessage(message) || message.opcode !== Opcode.UPDATE) return false;

  const [question] = message.questions;
  const zone = question && context.zoneOf(nameToText(lowerName(question.name)));
  return mayPass(parseAccessRules(zone?.transfer.allowUpdate ?? []), describeClient(job, key.id));
}
