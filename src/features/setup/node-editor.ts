// SPDX-License-Identifier: Apache-2.0
/**
 * Edits the `node` section of a YAML configuration, which has this server's own options, and keeps
 * the rest of the file as it is.
 */
import { parseYaml } from "../../state/config/yaml.ts";
import { editYaml } from "../../state/config/yaml-edit.ts";
import { isMapping, type Written } from "../../steering/resource/written.ts";

export type Path = readonly string[];

/** Collects edits of the `node` section. Paths are relative to that section. */
export class NodeEditor {
  /** One line for each change, to be shown to the operator. */
  readonly lines: string[] = [];
  readonly #text: string;
  readonly #before: Written;
  #node: unknown;

  constructor(text: string) {
    const { value } = parseYaml("", Buffer.from(text));
    if (!isMapping(value))
      throw new Error("the configuration cannot be edited: change its addresses by hand");

    this.#text = text;
    this.#before = value;
    this.#node = value["node"];
  }

  get(path: Path): unknown {
    return path.reduce((value, key) => (isMapping(value) ? value[key] : undefined), this.#node);
  }

  list(path: Path): string[] {
    return [this.get(path) ?? []].flat().map(String);
  }

  /** `undefined` removes the key. */
  set(path: Path, value: string | readonly string[] | undefined): void {
    const present = this.get(path);
    if (!isMapping(present) && String(present) === String(value)) return;

    const put = (parent: unknown, [key, ...rest]: Path): unknown => {
      if (key === undefined) return value;

      const mapping: Record<string, unknown> = isMapping(parent) ? { ...parent } : {};
      mapping[key] = put(mapping[key], rest);
      if (mapping[key] === undefined) delete mapping[key];
      return mapping;
    };
    this.#node = put(this.#node, path);
    this.lines.push(`node.${path.join(".")}: ${[value].flat().join(", ") || "removed"}`);
  }

  add(path: Path, values: readonly string[]): void {
    this.set(path, [...new Set([...this.list(path), ...values])]);
  }

  text(): string {
    if (this.lines.length === 0) return this.#text;
    return editYaml(this.#text, this.#before, { ...this.#before, node: this.#node });
  }
}
