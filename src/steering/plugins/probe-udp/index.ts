// SPDX-License-Identifier: Apache-2.0
/** The probe kind `udp`: does a datagram get the expected answer? The first answer decides. */
import { kindsByPlugin } from "../../../base/common/gen/probe-facts.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { exchangeDatagrams, readProbeDialogue } from "../exchange.ts";
import { type ProbePlugin, type ProbeResult, runProbeAttempt } from "../probe.ts";

export const probeUdp: ProbePlugin = {
  kinds: kindsByPlugin.udp,
  start: () => ({ run, retain: () => {} }),
};

function run(target: ProbeTarget): Promise<ProbeResult> {
  const { request, expected } = readProbeDialogue(target.probe);
  return runProbeAttempt(target.probe.timeoutMs, (settle) =>
    exchangeDatagrams(target, settle, request, (answer) => {
      if (answer.includes(expected)) settle.passed("answered");
      else settle.failed(`${answer.length} bytes without the expected answer`);
    }),
  );
}
