// SPDX-License-Identifier: Apache-2.0
/** Opens a connection and resets it without sending data. This shows that the port is open. */
import { connect } from "node:net";
import { resetSocket } from "../../base/reset.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { attempt, type ProbeResult } from "../probe.ts";

export function runTcpProbe(target: ProbeTarget): Promise<ProbeResult> {
  return attempt(target.probe.timeoutMs, (settle) => {
    const { address, port, family } = target;
    const socket = connect({ host: address, port, family });
    socket.on("connect", () => settle.passed("connected"));
    // Stays after the end: what a dropped socket still reports is of no interest.
    socket.on("error", settle.broken);
    // Thousands of probes per second would otherwise leave as many sockets in TIME_WAIT.
    return () => resetSocket(socket);
  });
}
