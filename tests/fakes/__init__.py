"""Hand-written fakes that honour the contracts of the components they replace."""
