// SPDX-License-Identifier: Apache-2.0
/**
 * Raises the system's limit for socket buffers, so that the service's sockets can queue the queries
 * that arrive during a restart. The Debian package does the same (deploy/debian/30-azimuth.conf).
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";

/** The default of node.udp.bufferKiB. Octets. */
const BUFFER_SIZE = 4096 * 1024;

const SETTING = `# Written by azimuth. Queries wait in the buffers of its sockets during a restart.
-net.core.rmem_max = ${BUFFER_SIZE}
`;

/**
 * Raises the limit at once and for each boot, unless it is high enough. Returns the lines to print.
 */
export function raiseBufferLimit(root = "/"): string[] {
  const limit = join(root, "proc/sys/net/core/rmem_max");
  const file = join(root, "etc/sysctl.d/30-azimuth.conf");

  try {
    // A container may lack this file.
    if (!existsSync(limit) || Number(readFileSync(limit, "latin1")) >= BUFFER_SIZE) return [];
    writeFileSync(limit, String(BUFFER_SIZE));
    writeFileSync(file, SETTING);
    return [`Wrote ${file}.`];
  } catch (error) {
    return [
      `net.core.rmem_max stays below 4 MiB, so a restart may lose queries: ${reasonOf(error)}.`,
    ];
  }
}
