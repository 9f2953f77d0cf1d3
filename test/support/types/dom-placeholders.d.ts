// playwright-core's declarations name these DOM types. The DOM library would also declare browser
// globals for all server code.
interface Node {}
interface HTMLElement {}
interface SVGElement {}
interface HTMLElementTagNameMap {}
