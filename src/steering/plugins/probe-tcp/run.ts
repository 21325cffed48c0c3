// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a `tcp` or `tls` probe: opens a connection. If the probe has something to send or to expect,
 * it needs a reply with the expected octets to pass. Otherwise the connection suffices.
 */
import type { ProbeTarget } from "../../health/types.ts";
import { openConnection } from "../connect.ts";
import { exchangeOverStream, readProbeDialogue } from "../exchange.ts";
import { type ProbeResult, type ProbeTools, runProbeAttempt } from "../probe.ts";

export function runTcpProbe(target: ProbeTarget, tools: ProbeTools): Promise<ProbeResult> {
  const { request, expected } = readProbeDialogue(target.probe);
  return runProbeAttempt(target.probe.timeoutMs, (settle) => {
    if (request.length + expected.length === 0) {
      return openConnection(target, null, tools, settle, () => settle.passed("connected"));
    }
    const wanted = "the expected answer";
    return exchangeOverStream(target, tools, settle, { request, wanted }, (answer) => {
      if (answer.includes(expected)) settle.passed("answered");
    });
  });
}
