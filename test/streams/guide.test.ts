// test: the examples of the Streams guide that use the driver print what the pages show, and its links work.
// cluster/guide.test.ts checks the types of all examples, and runs the others.
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { format } from "node:util";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { examples, GuideProject, pages, readPage, root } from "./guide-examples.ts";

const project = new GuideProject();

afterAll(() => project[Symbol.dispose]());

function linksOf(page: string): { readonly target: string; readonly anchor: string | undefined }[] {
  const prose = readPage(page).replace(/^```.*?^```$/gms, "");
  return [...prose.matchAll(/\]\(([^)#]*)(?:#([^)]*))?\)/g)].map(([, path, anchor]) => ({
    target: path === "" ? page : join(dirname(page), path!),
    anchor,
  }));
}

function anchorsOf(page: string): string[] {
  return [...readPage(page).matchAll(/^#+ (.*)$/gm)].map(([, title]) =>
    title!
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

describe("the Streams guide", () => {
  it.each(examples.filter(({ needsCluster }) => !needsCluster))(
    "prints the output of $name",
    async (example) => {
      let printed = "";
      const log = vi.spyOn(console, "log").mockImplementation((...values) => {
        printed += `${format(...values)}\n`;
      });
      onTestFinished(() => log.mockRestore());
      await import(pathToFileURL(project.save(`${example.name}.ts`, example.code)).href);
      expect(printed).toBe(example.output);
    },
  );

  it("has no code block that these tests overlook", () => {
    const fences = pages.flatMap((page) => readPage(page).match(/^ *```.+/gm) ?? []);
    expect(fences).toEqual(
      examples.flatMap(({ output }) => (output === null ? ["```ts"] : ["```ts", "```text"])),
    );
  });

  it.each([...pages, "examples/streams/README.md"])("has no broken link in %s", (page) => {
    for (const { target, anchor } of linksOf(page)) {
      expect(existsSync(join(root, target)), target).toBe(true);
      if (anchor !== undefined) expect(anchorsOf(target), target).toContain(anchor);
    }
  });

  it("lists every page on its entry page", () => {
    const [entry, ...others] = pages;
    expect(linksOf(entry!).map(({ target }) => target)).toEqual(expect.arrayContaining(others));
  });
});
