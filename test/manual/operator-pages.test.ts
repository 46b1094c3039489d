// test: the commands in docs/operate and docs/reference work, from the packed package.
import { afterAll, beforeAll, describe, it } from "vitest";
import { type PackageFolder, pack } from "../package/installed-project.ts";
import { followPage } from "./follow-page.ts";
import { blocksOf, isRun, operatorPages } from "./pages.ts";

const pages = operatorPages().filter((page) => blocksOf(page).some(isRun));

describe.concurrent("the commands", { timeout: 400_000 }, () => {
  let packed: PackageFolder;

  beforeAll(() => {
    packed = pack();
  }, 300_000);

  afterAll(() => packed?.remove(), 300_000);

  it.for(pages.map((page) => [page.path, page] as const))("in %s run", ([, page], test) =>
    followPage(page, packed, test),
  );
});
