// SPDX-License-Identifier: Apache-2.0
/** The probe kind `udp`: does a datagram get the expected answer? The first answer decides. */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { dialogueOf, exchangeDatagrams } from "../exchange.ts";
import { attempt, type ProbePlugin, type ProbeResult } from "../probe.ts";

export const probeUdp: ProbePlugin = {
  kinds: kindsByPlugin.udp,
  start: () => ({ run, retain: () => {} }),
};

function run(target: ProbeTarget): Promise<ProbeResult> {
  const { request, expected } = dialogueOf(target.probe);
  return attempt(target.probe.timeoutMs, (settle) =>
    exchangeDatagrams(target, settle, request, (answer) => {
      if (answer.includes(expected)) settle.passed("answered");
      else settle.failed(`${answer.length} bytes without the expected answer`);
    }),
  );
}
