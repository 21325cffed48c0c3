// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the request handlers of the transfer thread (transfers, NOTIFY, UPDATE, and signed or
 * forwarded queries) and the parts that they use.
 */

import {
  COUNTER_TSIG_BAD_KEY,
  COUNTER_TSIG_BAD_SIG,
  COUNTER_TSIG_BAD_TIME,
  COUNTER_TSIG_BAD_TRUNC,
  COUNTER_TSIG_MALFORMED,
} from "../../src/base/layout/gen/counters.ts";
import { Type } from "../../src/dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../src/dns/protocol/names.ts";
import { TsigError } from "../../src/dns/protocol/tsig.ts";
import { createForwarder } from "../../src/features/resolve/forwarder.ts";
import { createNotifier } from "../../src/features/transfers/notifier.ts";
import { createNotifyHandler } from "../../src/features/transfers/notify-in.ts";
import { createOutgoing } from "../../src/features/transfers/out.ts";
import { createSecondaries } from "../../src/features/transfers/secondaries.ts";
import { createSentLog } from "../../src/features/transfers/sent-log.ts";
import { SerialWatch } from "../../src/features/transfers/serial-watch.ts";
import { createUpdateForwarding } from "../../src/features/transfers/update-forwarding.ts";
import { createZoneVersions } from "../../src/features/transfers/zone-versions.ts";
import { createUpdates } from "../../src/features/zones/changes/update-in.ts";
import { createUncheckedUpdates } from "../../src/features/zones/changes/update-unchecked.ts";
import type { TransferContext } from "../../src/runtime/threads/transfer/context.ts";
import { createReplyEdns } from "../../src/runtime/threads/transfer/reply-edns.ts";
import { createReplyLimit } from "../../src/runtime/threads/transfer/reply-limit.ts";
import {
  type Asked,
  createRequestHandler,
  type Handler,
} from "../../src/runtime/threads/transfer/requests.ts";
import { createQueryHandler } from "../../src/runtime/threads/transfer/signed-query.ts";
import { dropJob } from "../../src/runtime/threads/transfer/slow-jobs.ts";
import type { WantedState } from "../../src/runtime/threads/transfer/wanted.ts";
import type { Work } from "../../src/runtime/threads/transfer/work.ts";
import { SentSerials } from "../../src/serving/transfer/sent-serials.ts";

/** The counter for each TSIG error. */
const BAD_SIGNATURES: Readonly<Record<number, number>> = {
  [TsigError.BADKEY]: COUNTER_TSIG_BAD_KEY,
  [TsigError.BADSIG]: COUNTER_TSIG_BAD_SIG,
  [TsigError.BADTIME]: COUNTER_TSIG_BAD_TIME,
  [TsigError.BADTRUNC]: COUNTER_TSIG_BAD_TRUNC,
};

export type Handlers = ReturnType<typeof createHandlers>;

export function createHandlers(
  context: TransferContext,
  counters: Float64Array,
  { keyOfId }: WantedState,
  work: Work,
) {
  const { memory, udpSizeMax } = context;
  const secondaries = createSecondaries(context, keyOfId);
  const notifier = createNotifier(context);
  const versions = createZoneVersions(context, (apex, serial, isFirst) => {
    notifier.announce(apex, serial);
    serialWatch.changed(apex, isFirst);
  });
  const sentSerials = new SentSerials();
  const serialWatch: SerialWatch = new SerialWatch(context, {
    notifier,
    sentSerials,
    serialOf: versions.serialOf,
    keyOfId,
  });
  const query = createQueryHandler(context, counters, secondaries.expireOf);
  const sentLog = createSentLog();
  const updates = createUpdates(context);
  const forwarding = createUpdateForwarding(context);
  const passUnchecked = createUncheckedUpdates(context);

  const drop: Handler = ({ job }) => dropJob(job);
  const forwarder = createForwarder(context, work.counted(withNameReports(context, query), drop));

  const handleRequest = createRequestHandler({
    handlers: {
      transfer: work.reading(
        createOutgoing(context, versions, secondaries.expireOf, sentLog, sentSerials),
        drop,
      ),
      notify: work.counted(createNotifyHandler(context, secondaries), drop),
      update: work.counted(forwarding.handle(updates.handle), drop),
      query: forwarder.handle,
    },
    onUnknownKey: async (job, keyName) =>
      (await forwarding.handleUnknownKey(job, keyName)) || passUnchecked(job, keyName),
    ednsOf: createReplyEdns(memory, counters, udpSizeMax),
    isOverLimit: createReplyLimit(memory, counters, udpSizeMax),
    keyOf: context.keyOf,
    nowSecs: () => Math.floor(Date.now() / 1000),
    udpSizeMax,
    onBadSignature: (error) => {
      context.count(BAD_SIGNATURES[error] ?? COUNTER_TSIG_MALFORMED);
    },
  });

  return {
    secondaries,
    notifier,
    serialWatch,
    versions,
    updates,
    forwarder,
    sentLog,
    sentSerials,
    handleRequest,
  };
}

/** Wraps a handler so that it also reports the names that browsers query to the control thread. */
function withNameReports(context: TransferContext, handle: Handler): Handler {
  return (request) => {
    reportName(context, request);
    return handle(request);
  };
}

/**
 * Reports the first label and the client of a query below the agent domain. Every unsigned query
 * that arrives here and is not for an SOA is one (src/serving/answer/judge.ts).
 */
function reportName({ report }: TransferContext, { key, message, job }: Asked): void {
  const [question] = message.questions;
  if (key !== null || question === undefined || question.type === Type.SOA) return;
  const [name = ""] = nameToText(lowerName(question.name)).split(".");
  const { client, family } = job.request;
  report({ kind: "name-asked", name, client: client.slice(0, family === 4 ? 4 : 16) });
}
