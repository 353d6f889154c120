// @long
import { bugsIn, testBugs } from './bugs/hunt.ts'

testBugs(await bugsIn('MENDS'))
