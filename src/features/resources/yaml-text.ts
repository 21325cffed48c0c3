// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the YAML text of a resource by the rules of azimuth.yaml, for API clients that have no
 * YAML parser.
 */
import { severityOf } from "../../base/common/faults.ts";
import { jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { ERRORS_MAX } from "../../runtime/http/route.ts";
import { parseYaml } from "../../state/config/yaml.ts";

export function parseYamlToReply(yaml: string): Reply {
  const { value, faults } = parseYaml("yaml", Buffer.from(yaml));
  const reasons = faults
    .filter((fault) => severityOf(fault) === "error")
    .slice(0, ERRORS_MAX)
    .map(({ place: { line }, detail }) => (line === 0 ? detail : `line ${line}: ${detail}`));
  if (reasons.length === 0) return jsonReply({ value });
  const errors = reasons.map((detail) => ({ field: "yaml", detail }));
  return problemReply(400, "The text is not valid YAML.", reasons, errors);
}
