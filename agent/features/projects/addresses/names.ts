/** The report in which a host says why a project cannot have an address. */
export const ADDRESS_REPORT = 'project-address'
