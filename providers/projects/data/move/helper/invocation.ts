/** The first argument, which makes the executable the helper of a move. */
export const MOVE_ARGUMENT = '__move'
/** Each volume or folder of the move is mounted at a subfolder of this one. */
export const PLACES_PATH = '/helper/places'
