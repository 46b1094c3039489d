// VitePress's default theme, with system fonts and the console's colours.
import theme from "vitepress/theme-without-fonts";
import "./site.css";

export default theme;
