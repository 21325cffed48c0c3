// SPDX-License-Identifier: Apache-2.0
/** Shortens the values of resources to one line of YAML, for a list of thousands of them. */
import { stringify } from "yaml";
import { getOrCompute } from "../../base/common/remembered.ts";

const LINE_MAX = 80;
/** YAML reads these as they are: words such as `fra-1`, and IPv4 addresses. */
const PLAIN = /^(?:[a-z][\w.-]*\d|\d+(?:\.\d+){3})$/;

/** The library takes long for each call, so it only quotes scalars, and each of them once. */
export function createValueSummarizer(): (value: unknown) => string {
  const scalars = new Map<unknown, string>();
  const quote = (scalar: unknown): string =>
    stringify([scalar], { collectionStyle: "flow", lineWidth: 0 })
      .replaceAll(/\s+/g, " ")
      .slice(2, -3);

  // Of each collection, it writes no more entries than begin within the line.
  const write = (value: unknown): string => {
    if (typeof value === "string" && PLAIN.test(value)) return value;
    if (typeof value !== "object" || value === null)
      return getOrCompute(scalars, value, () => quote(value));

    const isList = Array.isArray(value);
    let text = "";
    for (const [key, entry] of Object.entries(value)) {
      text += `${text === "" ? " " : ", "}${isList ? "" : `${write(key)}: `}${write(entry)}`;
      if (text.length > LINE_MAX) break;
    }
    if (text !== "") text += " ";
    return isList ? `[${text}]` : `{${text}}`;
  };

  return (value) => {
    const text = write(value);
    return text.length > LINE_MAX ? `${text.slice(0, LINE_MAX - 1)}…` : text;
  };
}
